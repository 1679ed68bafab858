using Bft.Client;
using Bft.Wire.Dialing;

namespace Bft.Messaging;

/// <summary>Fetches the jobs that a leader has not read, or whose content it did not keep.</summary>
internal sealed class ContentLoader(MessageBus bus, TopicStreams streams, IProgressStore store, SharedLeader shared, GapGuard guard)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly MessageFetcher _fetcher = new(streams);

    /// <remarks>A witness also refuses a key that has too many calls. If it may not read, the leader's own reading ends.</remarks>
    public Task RunAsync(CancellationToken cancellationToken) =>
        new Retry(Backoff.Answers, bus.Client.Time) { When = error => error is SubscriptionRefusedException }
            .RunAsync(FetchUntilRefusedAsync, cancellationToken);

    private async Task FetchUntilRefusedAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            int fetching = 0;
            IReadOnlyList<WantedJob> wanted = await shared.WhenAsync(
                leader => (fetching = leader.Intake.Fetching) > 0 && leader.Intake.Wanted() is [_, ..] some ? some : null,
                cancellationToken).ConfigureAwait(false);
            ILookup<MessagePosition?, JobId> jobs = wanted.ToLookup(job => job.Origin?.Job ?? streams.PositionOf(job.Id), job => job.Id);
            List<Delivery> ofBatch = [];
            IReadOnlyList<MessagePosition> missing = await _fetcher
                .FetchAsync(jobs.Select(job => job.Key).OfType<MessagePosition>(), Collect, cancellationToken).ConfigureAwait(false);
            OnFound(ofBatch, jobs, fetching);
            await OnMissingAsync(missing, position => jobs[position], cancellationToken).ConfigureAwait(false);
            if (jobs.Contains(null))
            {
                await Task.Delay(RetryDelay, bus.Client.Time, cancellationToken).ConfigureAwait(false);
                await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            }

            void Collect(Delivery found)
            {
                if (ofBatch is [var first, ..] && first.Batch != found.Batch)
                {
                    OnFound(ofBatch, jobs, fetching);
                    ofBatch.Clear();
                }

                ofBatch.Add(found);
            }
        }
    }

    /// <summary>The jobs may be a few of a large batch, so their proof keeps only their chunks.</summary>
    private void OnFound(List<Delivery> ofBatch, ILookup<MessagePosition?, JobId> jobs, int fetching)
    {
        BatchProof? proof = store is GroupTopic && ofBatch is [var first, ..]
            ? new BatchProof(first.Batch, [.. ofBatch.Select(job => job.Position)])
            : null;
        foreach (Delivery delivery in ofBatch)
        {
            (JobFacts Facts, JobContent Content)? found = JobDecoder.Decode(bus, delivery, proof);
            shared.Change(leader =>
            {
                foreach (JobId job in jobs[delivery.MessagePosition].Where(_ => leader.Intake.Fetching == fetching))
                {
                    if (found is var (facts, content))
                    {
                        // A retried dead letter has the place of the letter, whose batch is not known here.
                        leader.Intake.OnFetched(job == facts.Id ? facts : facts with { Id = job, DueMs = 0, EndsBatch = false }, content);
                    }
                    else
                    {
                        leader.Intake.OnFetchedNoJob(job);
                    }
                }
            });
        }
    }

    private async Task OnMissingAsync(
        IReadOnlyList<MessagePosition> missing, Func<MessagePosition, IEnumerable<JobId>> jobsAt, CancellationToken cancellationToken)
    {
        if (missing.Count == 0)
        {
            return;
        }

        // U3: a job that an earlier leader has just finished is deleted at once, which is no loss.
        await store.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        foreach (MessagePosition position in missing)
        {
            guard.OnGone(
                new SlotsSkipped(position.Stream, position.Sequence, position.Sequence.Following),
                intake => jobsAt(position).ToList().FindAll(job => intake.OnDeleted(job.Range(endsBatch: false))).Count > 0,
                position);
        }
    }
}
