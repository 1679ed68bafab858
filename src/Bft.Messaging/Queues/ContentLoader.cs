using Bft.Client;
using Bft.Crypto;
using Bft.Storage;
using Bft.Wire.Dialing;

namespace Bft.Messaging;

/// <summary>Fetches the content that a member lacks: of jobs whose content it did not keep, and of large jobs.</summary>
internal sealed class ContentLoader(
    MessageBus bus, TopicStreams streams, IProgressStore store, SharedMember shared, GapGuard guard, bool allowsGaps)
{
    /// <summary>Each needs a subscription, and a client's subscriptions share the calls of one connection.</summary>
    private const int CollectingMax = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly MessageFetcher _fetcher = new(streams);
    private readonly SpoolBudget _budget = new(bus.Options.SpoolBytesPerSenderMax);

    /// <remarks>A witness also refuses a key that has too many calls. If it may not read, the consumer's own reading ends.</remarks>
    public Task FetchWantedAsync(CancellationToken cancellationToken) =>
        new Retry(Backoff.Answers, bus.Client.Time) { When = error => error is SubscriptionRefusedException }
            .RunAsync(FetchUntilRefusedAsync, cancellationToken);

    /// <summary>Each large job has a task and a spool of its own, so that it holds up no small one.</summary>
    public async Task CollectLargeAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using SemaphoreSlim permits = new(CollectingMax);
        Dictionary<OpenJob, Task> held = []; // bound: the member's claims
        try
        {
            while (true)
            {
                OpenJob next = await shared.WhenAsync(
                    member => member.Intake.WantedLarge().FirstOrDefault(job => !held.TryGetValue(job, out Task? task) || task.IsCompleted),
                    isChore: true,
                    cancellationToken).ConfigureAwait(false);
                foreach (OpenJob ended in held.Where(job => job.Value.IsCompleted).Select(job => job.Key).ToArray())
                {
                    held.Remove(ended);
                }

                held[next] = Task.Run(() => HoldAsync(next, permits, ending.Token), CancellationToken.None);
            }
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(held.Values).ConfigureAwait(false);
        }
    }

    private async Task FetchUntilRefusedAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            int fetching = 0;
            IReadOnlyList<WantedJob> wanted = await shared.WhenAsync(
                member => (fetching = member.Intake.Fetching) > 0 && member.Intake.Wanted() is [_, ..] some ? some : null,
                isChore: true,
                cancellationToken).ConfigureAwait(false);
            ILookup<MessagePosition?, JobId> jobs = wanted.ToLookup(job => job.Origin?.Job ?? streams.PositionOf(job.Id), job => job.Id);
            IReadOnlyList<MessagePosition> missing = await _fetcher.FetchAsync(
                jobs.Select(job => job.Key).OfType<MessagePosition>(),
                found => OnFound(found, jobs[found.MessagePosition], fetching),
                cancellationToken).ConfigureAwait(false);
            await OnMissingAsync(missing, position => jobs[position], cancellationToken).ConfigureAwait(false);
            if (jobs.Contains(null))
            {
                await Task.Delay(RetryDelay, bus.Client.Time, cancellationToken).ConfigureAwait(false);
                await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Keeps a large job's parts on disk for as long as the member keeps its content.</summary>
    private async Task HoldAsync(OpenJob job, SemaphoreSlim permits, CancellationToken cancellationToken)
    {
        Action release = () => { };
        try
        {
            using MessageDecoder decoder = new(bus, folder: null);
            if ((shared.Use(_ => job.Mark.Origin?.Job) ?? streams.PositionOf(job.Id)) is not { } position)
            {
                return; // The job has just been purged.
            }

            if (await LargeJobs.CollectAsync(bus, _fetcher, decoder, position, permits, TryReserveAsync, cancellationToken).ConfigureAwait(false)
                is not { } message)
            {
                await OnMissingAsync([position], _ => [job.Id], cancellationToken).ConfigureAwait(false);
                return;
            }

            do
            {
                shared.Change(member => member.Intake.OnCollected(job, message));
            }
            while (await IsNeededAgainAsync(job, release, cancellationToken).ConfigureAwait(false));

            async Task<bool> TryReserveAsync(PublicKey sender, Manifest manifest)
            {
                long needed = Spool.CostOf(manifest);
                if (needed > bus.Options.SpoolBytesPerSenderMax)
                {
                    // As a dead letter, such a job would count as done, and be too large to be kept for a retry.
                    return allowsGaps ? false : throw TooLarge(position, needed);
                }

                release = await _budget.TakeAsync(bus.Client.SenderOf(sender), manifest.Length, cancellationToken).ConfigureAwait(false);
                decoder.PartBytesLeft = manifest.Length;
                return true;
            }
        }
        catch (SubscriptionRefusedException)
        {
            // The job still lacks its content, so another task tries again.
            await bus.Client.Time.PauseAsync(RetryDelay, cancellationToken);
        }
        catch (IOException full) when (DiskException.IsNoRoom(full))
        {
            await LocalDisk.WaitForRoomAsync(bus, streams.Topic, full, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (Exception error)
        {
            if (!cancellationToken.IsCancellationRequested)
            {
                shared.Fail(error);
            }
        }
        finally
        {
            release();
        }
    }

    private WorkerSetupException TooLarge(MessagePosition job, long needed) => new(
        FormattableString.Invariant($"The job {job} of '{streams.Topic}' exceeds this worker's spool limit, and stays open. ")
        + FormattableString.Invariant($"Run a worker with --spool-bytes {needed} (SpoolBytesPerSenderMax in C#), ")
        + "or give the job up with --allow-gaps (AllowGaps).");

    /// <summary>Waits until the member drops the content. A delivery that has overrun may still read it, so it stays for the next.</summary>
    private async Task<bool> IsNeededAgainAsync(OpenJob job, Action release, CancellationToken cancellationToken)
    {
        JobDelivery? last = null;
        Stage stage = default;
        await shared.UntilAsync(
            _ =>
            {
                (last, stage) = (job.Delivery ?? last, job.Stage);
                if (job.Content is null && last is { HasOverrun: true })
                {
                    // That delivery may never end, so the sender's other jobs must not wait for it.
                    release();
                }

                return job.Content is null && (last is not { HasOverrun: true } || stage is Stage.Claimed or Stage.Elsewhere or Stage.Gone);
            },
            isChore: true,
            cancellationToken).ConfigureAwait(false);
        return stage == Stage.Claimed;
    }

    private void OnFound(in Delivery delivery, IEnumerable<JobId> jobs, int fetching)
    {
        (JobFacts Facts, ReceivedMessage? Content)? found = JobDecoder.Decode(bus, delivery);
        shared.Change(member =>
        {
            foreach (JobId job in jobs.Where(_ => member.Intake.Fetching == fetching))
            {
                if (found is (JobFacts facts, var content))
                {
                    // A retried dead letter has the place of the letter, whose batch is not known here.
                    member.Intake.OnFetched(job == facts.Id ? facts : facts with { Id = job, DueMs = 0, EndsBatch = false }, content);
                }
                else
                {
                    member.Intake.OnFetchedNoJob(job);
                }
            }
        });
    }

    private async Task OnMissingAsync(
        IReadOnlyList<MessagePosition> missing, Func<MessagePosition, IEnumerable<JobId>> jobsAt, CancellationToken cancellationToken)
    {
        if (missing.Count == 0)
        {
            return;
        }

        // U3: a job that another member has just finished is deleted at once, which is no loss.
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
