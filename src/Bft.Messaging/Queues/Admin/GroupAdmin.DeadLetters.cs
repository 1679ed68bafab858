using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

// A dead letter's position serves as a job's id in the progress of the job's topic. A finished one is handled, and a marked one is retried.
public sealed partial class GroupAdmin
{
    /// <summary>Returns the dead letters that were neither retried nor dropped.</summary>
    /// <param name="topic">The topic of the jobs, or null for all topics.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="SubscriptionException">This client may not read the dead letters.</exception>
    public async Task<DeadLetterList> ListDeadLettersAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        (_, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        return new DeadLetterList
        {
            Letters = [.. AllOf(index, topic).Select(job => job.Letter!)],
            Foreign = index.Foreign,
            IsComplete = index.IsComplete,
            HasWithheld = MayLack(index, topic),
        };
    }

    /// <summary>Returns a dead letter with its job. An encrypted job is decrypted if this client is a recipient.</summary>
    /// <param name="id">A <see cref="DeadLetter.Id"/>, at least four digits from its start, or the letter's position.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="DeadLetterException">The id names no letter, or several.</exception>
    public async Task<DeadLetterDetails> GetDeadLetterAsync(string id, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(id);
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        DeadLetter letter = index.Find([id])[0].Letter!;
        ReceivedMessage? job = null;
        Action<Delivery> decode = found => job = MessageDecoder.DecodeWhole(_bus, found);
        OriginalJob original =
            (await OriginalJobs.FindAsync(_bus, history.Group, [letter], decode, cancellationToken).ConfigureAwait(false))[letter.Position];
        if (job is null && !letter.Preview.IsEmpty)
        {
            TopicStreams streams = new(Client, DeadLetterTopic);
            await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            await new MessageFetcher(streams).FetchAsync([letter.Position], decode, cancellationToken).ConfigureAwait(false);
        }

        bool isLarge = job?.IsLarge == true;
        return new DeadLetterDetails(letter) { Job = isLarge ? null : job, IsLarge = isLarge, WhyNotRetryable = original.WhyNotRetryable };
    }

    /// <summary>Gives the jobs of some dead letters to this group again, under their own senders and with their counts at zero.</summary>
    /// <param name="ids">The letters, named as for <see cref="GetDeadLetterAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown, and calling again does no harm.</param>
    /// <exception cref="DeadLetterException">An id is wrong, or a job is no longer kept. No letter was retried.</exception>
    /// <exception cref="MessagingStateException">The group's progress is lost.</exception>
    public async Task<DeadLetterResult> RetryDeadLettersAsync(IEnumerable<string> ids, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(ids);
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        return await RetryAsync(history, index.Find(ids), isNamed: true, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Retries every dead letter that a member wrote and whose job is still kept, and reports the others.</summary>
    /// <param name="topic">The topic of the jobs, or null for all topics.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <exception cref="MessagingStateException">The group's progress is lost.</exception>
    public async Task<DeadLetterResult> RetryAllDeadLettersAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        DeadLetterResult result = await RetryAsync(history, AllOf(index, topic), isNamed: false, cancellationToken).ConfigureAwait(false);
        return result with { HasMore = !index.IsComplete, HasWithheld = MayLack(index, topic) };
    }

    /// <summary>Takes some dead letters off the group's list for good. Their topic's retention may then delete them.</summary>
    /// <param name="ids">The letters, named as for <see cref="GetDeadLetterAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <exception cref="DeadLetterException">An id is wrong. No letter was dropped.</exception>
    /// <exception cref="MessagingStateException">The group's progress is lost.</exception>
    public async Task<DeadLetterResult> DropDeadLettersAsync(IEnumerable<string> ids, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(ids);
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        return await RecordAsync(history, index.Find(ids), Drop, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Drops every dead letter.</summary>
    /// <inheritdoc cref="RetryAllDeadLettersAsync"/>
    public async Task<DeadLetterResult> DropAllDeadLettersAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        DeadLetterResult result = await RecordAsync(history, AllOf(index, topic), Drop, cancellationToken).ConfigureAwait(false);
        return result with { HasMore = !index.IsComplete, HasWithheld = MayLack(index, topic) };
    }

    private static DeadJob[] AllOf(DeadLetterIndex index, string? topic) =>
        [.. index.Jobs.Where(job => topic is null || string.Equals(job.Letter!.Topic.Name, topic, StringComparison.Ordinal))];

    private static void Drop(DeadJob job, ProgressChanges changes) => job.Open.ForEach(letter => changes.Finish(letter));

    /// <summary>The mark becomes the job's only open entry, so that a letter that was published twice does not run it twice.</summary>
    private static void Retry(DeadJob job, OriginalJob original, ProgressChanges changes)
    {
        JobId id = JobId.Of(job.Letter!.Position);
        foreach (JobRange letter in job.Open.Concat(job.Retried))
        {
            // A member finishes only the letter itself. The rest of its range lets the finished ranges join up.
            JobRange rest = new JobId(letter.Stream, letter.From) == id ? letter with { From = id.Range(endsBatch: false).To } : letter;
            if (rest.From < rest.To)
            {
                changes.Finish(rest);
            }
        }

        // The member may have crashed between the letter and the record that finishes the job.
        changes.Finish(original.Range);
        changes.Mark(id, new Mark(Count: 0, Version: 1, Holder: 0, DueMs: 0, original.Partition, Origin: new Origin(job.Letter.JobPosition)));
    }

    private async Task<DeadLetterResult> RecordAsync(
        GroupHistory history, IReadOnlyList<DeadJob> jobs, Action<DeadJob, ProgressChanges> change, CancellationToken cancellationToken)
    {
        Dictionary<Topic, ProgressChanges> changes = [];
        foreach (IGrouping<Topic, DeadJob> topic in jobs.GroupBy(job => job.Letter!.Topic))
        {
            history.ThrowIfLost(topic.Key);
            changes[topic.Key] = new ProgressChanges(history.Log.ProgressOf(GroupTopic.SubjectOf(topic.Key)));
            foreach (DeadJob job in topic)
            {
                change(job, changes[topic.Key]);
            }
        }

        if (changes.Count > 0)
        {
            await history.WriteChangesAsync(changes, cancellationToken).ConfigureAwait(false);
        }

        await LetterReports.SendAsync(_bus, history, DeadLetterTopic, cancellationToken).ConfigureAwait(false);
        return new DeadLetterResult { Handled = [.. jobs.Select(job => job.Letter!)] };
    }

    private async Task<DeadLetterResult> RetryAsync(GroupHistory history, IReadOnlyList<DeadJob> jobs, bool isNamed, CancellationToken cancellationToken)
    {
        IReadOnlyDictionary<MessagePosition, OriginalJob> originals = await OriginalJobs.FindAsync(
            _bus, history.Group, jobs.Select(job => job.Letter!).Where(letter => isNamed || letter.IsFromMember), null, cancellationToken)
            .ConfigureAwait(false);
        (DeadLetter Letter, string Reason)[] refused =
            [.. jobs.Where(job => WhyNot(job) is not null).Select(job => (job.Letter!, WhyNot(job)!))];
        if (isNamed && refused is [var first, ..])
        {
            throw new DeadLetterException($"The dead letter {first.Letter.Id} cannot be retried, so none was. {first.Reason}");
        }

        DeadLetterResult result = await RecordAsync(
            history,
            [.. jobs.Where(job => WhyNot(job) is null)],
            (job, changes) => Retry(job, originals[job.Letter!.Position], changes),
            cancellationToken).ConfigureAwait(false);
        return result with { Refused = refused };

        string? WhyNot(DeadJob job) => originals.TryGetValue(job.Letter!.Position, out OriginalJob original)
            ? original.WhyNotRetryable
            : "The letter was not written by a member of the group, so it is retried only by its id.";
    }

    private bool MayLack(DeadLetterIndex index, string? topic) =>
        index.HasWithheld && (topic is null || Topic.WhyIllegal(topic) is not null
            || !Client.Cluster.MayRead(new Topic(topic), Client.Identity) || Client.LastPurgeOf(new Topic(topic)) is not null);

    private async Task<(GroupHistory, DeadLetterIndex)> ReadLettersAsync(CancellationToken cancellationToken)
    {
        GroupHistory history = await GroupHistory.ReadAsync(_bus, Group, cancellationToken).ConfigureAwait(false);
        return (history, await DeadLetterIndex.ReadAsync(Client, history, DeadLetterTopic, long.MaxValue, cancellationToken)
            .ConfigureAwait(false));
    }
}
