using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Retries and drops dead letters, by writing to their group's progress.</summary>
/// <remarks>
/// A dead letter's position serves as a job's id in the progress of the job's topic. A finished one is handled, and a marked
/// one is retried.
/// </remarks>
internal sealed class DeadLetterChanges(MessageBus bus, GroupHistory history, IReadOnlyList<Topic> letterTopics)
{
    public Task<DeadLetterResult> DropAsync(IReadOnlyList<DeadJob> jobs, CancellationToken cancellationToken) =>
        RecordAsync(jobs, Drop, cancellationToken);

    public async Task<DeadLetterResult> RetryAsync(IReadOnlyList<DeadJob> jobs, bool isNamed, CancellationToken cancellationToken)
    {
        IReadOnlyDictionary<MessagePosition, OriginalJob> originals = await OriginalJobs.FindAsync(
            bus, history.Group, jobs.Select(job => job.Letter!).Where(letter => isNamed || letter.IsFromMember), null, cancellationToken)
            .ConfigureAwait(false);
        (DeadLetter Letter, string Reason)[] refused =
            [.. jobs.Where(job => WhyNot(job) is not null).Select(job => (job.Letter!, WhyNot(job)!))];
        if (isNamed && refused is [var first, ..])
        {
            throw new DeadLetterException($"The dead letter {first.Letter.Id} cannot be retried, so none was. {first.Reason}");
        }

        DeadLetterResult result = await RecordAsync(
            [.. jobs.Where(job => WhyNot(job) is null)],
            (job, changes) => Retry(job, originals[job.Letter!.Position], changes),
            cancellationToken).ConfigureAwait(false);
        return result with { Refused = refused };

        string? WhyNot(DeadJob job) => originals.TryGetValue(job.Letter!.Position, out OriginalJob original)
            ? original.WhyNotRetryable
            : "The letter was not written by a member of the group, so it is retried only by its id.";
    }

    private static void Drop(DeadJob job, ProgressChanges changes) => job.Open.ForEach(letter => changes.Finish(letter));

    /// <summary>The mark becomes the job's only open entry, so that a letter that was published twice does not run it twice.</summary>
    private void Retry(DeadJob job, OriginalJob original, ProgressChanges changes)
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
        Origin origin = new(job.Letter.JobPosition, RetriedMs: Math.Max(bus.Now.ToUnixTimeMilliseconds(), 0));
        changes.Mark(id, new Mark(Count: 0, Version: 1, Holder: 0, DueMs: 0, Origin: origin));
    }

    private async Task<DeadLetterResult> RecordAsync(
        IReadOnlyList<DeadJob> jobs, Action<DeadJob, ProgressChanges> change, CancellationToken cancellationToken)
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

        foreach (Topic letters in letterTopics)
        {
            await LetterReports.SendAsync(bus, history, letters, cancellationToken).ConfigureAwait(false);
        }

        return new DeadLetterResult { Handled = [.. jobs.Select(job => job.Letter!)] };
    }
}
