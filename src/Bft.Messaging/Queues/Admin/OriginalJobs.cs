using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>What a retry must know of the job that a dead letter names.</summary>
/// <param name="Range">The job's range in its own stream.</param>
/// <param name="WhyNotRetryable">Why the letter cannot be retried, or null.</param>
internal readonly record struct OriginalJob(JobRange Range, string? WhyNotRetryable);

/// <summary>Looks up the jobs of dead letters in their own topics, from where a retry delivers them.</summary>
internal static class OriginalJobs
{
    private const string NoSuchJob = "The letter names a job that does not exist. Drop it.";
    private const string Purged = "The job's topic was purged, and no longer has the job. Drop the letter.";

    private const string Deleted =
        "Retention has deleted the job from its topic. The letter has a copy, unless the job was encrypted or large. To publish that "
        + "as a new job for all readers, run `bft dead show GROUP ID --raw | bft publish TOPIC --file -`, and then drop the letter.";

    /// <param name="bus">Reads.</param>
    /// <param name="group">The group, which may have copies of the jobs.</param>
    /// <param name="letters">The letters.</param>
    /// <param name="onFound">Gets each job that is kept and is what its letter says.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    public static async Task<IReadOnlyDictionary<MessagePosition, OriginalJob>> FindAsync(
        MessageBus bus, string group, IEnumerable<DeadLetter> letters, Action<Delivery>? onFound, CancellationToken cancellationToken)
    {
        Dictionary<MessagePosition, OriginalJob> found = []; // by the letters' positions; bound: the letters
        foreach (IGrouping<Topic, DeadLetter> topic in letters.GroupBy(letter => letter.Topic))
        {
            if (!bus.Client.Cluster.MayRead(topic.Key, bus.Client.Identity))
            {
                Refuse(topic, $"This client may not read the topic '{PlainText.Escape(topic.Key.Name)}', which has the job.");
                continue;
            }

            TopicStreams streams = new(bus.Client, topic.Key);
            streams.Hold = new TopicHold(streams, GroupHistory.TopicOf(group).Name);
            await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            Cursor ends = streams.Ends();
            Refuse(topic, bus.Client.LastPurgeOf(topic.Key) is null ? NoSuchJob : Purged);

            // The fetcher would wait for a batch that was never certified.
            ILookup<MessagePosition, DeadLetter> jobs = topic
                .Where(letter => letter.JobPosition.Sequence < ends.PositionOf(letter.JobPosition.Stream).Next).ToLookup(letter => letter.JobPosition);
            IReadOnlyList<MessagePosition> missing = await new MessageFetcher(streams).FetchAsync(
                jobs.Select(job => job.Key), job => OnFetched(job, jobs[job.MessagePosition]), cancellationToken).ConfigureAwait(false);
            Refuse(missing.SelectMany(job => jobs[job]), Deleted);
        }

        return found;

        void Refuse(IEnumerable<DeadLetter> refused, string reason)
        {
            foreach (DeadLetter letter in refused)
            {
                found[letter.Position] = new OriginalJob(default, reason);
            }
        }

        void OnFetched(Delivery job, IEnumerable<DeadLetter> itsLetters)
        {
            _ = Envelope.Read(job.Message, out Envelope envelope);
            string? problem = envelope.Expires <= bus.Now ? "The job has expired by this machine's clock, so a member would skip it." : null;
            foreach (DeadLetter letter in itsLetters.Where(letter => letter.Sender == job.Publisher && envelope is not { Transfer: not null, Part: not null }))
            {
                found[letter.Position] = new OriginalJob(JobDecoder.RangeOf(job), problem);
                onFound?.Invoke(job);
            }
        }
    }
}
