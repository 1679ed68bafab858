using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Converts the offsets that version 0.2.0 stored for each partition into finished ranges and marks.</summary>
/// <remarks>It reads the jobs below the highest offset to learn their partitions. To convert twice changes nothing.</remarks>
internal sealed class Version1Migration
{
    private readonly Topic _jobs;
    private readonly GroupRecord _old;
    private readonly JobRange[] _finished;

    private Version1Migration(Topic jobs, GroupRecord old, JobRange[] finished)
    {
        _jobs = jobs;
        _old = old;
        _finished = finished;
    }

    /// <summary>Converts the progress of a member that has read its history and has not begun.</summary>
    public static async Task RunAsync(BftClient client, Topic jobs, SharedLeader shared, CancellationToken cancellationToken)
    {
        if (await client.UntilAnsweredAsync(ConvertAsync, cancellationToken).ConfigureAwait(false) is { } converted)
        {
            shared.Change(leader => leader.OnMigrated(converted));
        }

        // An earlier leader may have converted it while this one waited for the witnesses.
        async Task<ProgressSection?> ConvertAsync(CancellationToken token) => shared.Use(leader => Find(leader.Log, jobs)) is { } migration
            ? await migration.ConvertAsync(client, token).ConfigureAwait(false)
            : null;
    }

    /// <summary>Converts the progress in a log that somebody has read who is no member.</summary>
    public static async Task RunAsync(BftClient client, Topic jobs, GroupLog log, CancellationToken cancellationToken)
    {
        if (Find(log, jobs) is { } migration)
        {
            log.OnMigrated(await migration.ConvertAsync(client, cancellationToken).ConfigureAwait(false));
        }
    }

    private static Version1Migration? Find(GroupLog log, Topic jobs)
    {
        string subject = GroupTopic.SubjectOf(jobs);
        return log.UnmigratedIn(subject) is { } old ? new Version1Migration(jobs, old, [.. log.ProgressOf(subject).Finished]) : null;
    }

    private async Task<ProgressSection> ConvertAsync(BftClient client, CancellationToken cancellationToken)
    {
        IReadOnlyList<StreamInfo> kept = await client.GetStreamsAsync(_jobs, null, cancellationToken).ConfigureAwait(false);
        TopicProgress unneeded = new();
        foreach (JobRange range in _finished.Concat(kept.Select(stream => UntouchedIn(stream.Stream))))
        {
            unneeded.Finish(range);
        }

        TopicProgress converted = new();
        await new UnfinishedReader(client, _jobs, kept, unneeded)
            .ReadAsync(long.MaxValue, job => Convert(job, converted), cancellationToken).ConfigureAwait(false);
        return converted.ToSection(GroupTopic.SubjectOf(_jobs));
    }

    /// <summary>Returns the rest of a stream of which the old progress says nothing.</summary>
    private JobRange UntouchedIn(StreamId stream)
    {
        IEnumerable<Offset> repeated = _old.Attempts.Keys.Where(job => job.Stream == stream).Select(job => JobId.Of(job).Range(endsBatch: false).To);
        Offset highest = _old.Done.RowOf(stream).Concat(_old.Started.RowOf(stream)).Concat(repeated).Aggregate(Offset.Max);
        return new JobRange(StreamKey.Of(stream), highest, new Offset(ulong.MaxValue, 0));
    }

    private void Convert(Delivery job, TopicProgress converted)
    {
        MessagePosition position = job.MessagePosition;
        int partition = Partitions.Of(job);
        if (_old.Done.Covers(position, partition))
        {
            converted.Finish(JobDecoder.RangeOf(job));
        }
        else if (_old.Attempts.TryGetValue(position, out Attempt attempt) || _old.Started.Covers(position, partition))
        {
            // That version did not record whether a crash ended a delivery.
            Suspicion suspicion = attempt.IsAlone ? Suspicion.Crashed | Suspicion.CrashedAlone : Suspicion.Crashed;
            converted.SetMark(JobId.Of(position), new Mark(Math.Max(attempt.Count, 1), Version: 0, Holder: 0, DueMs: 0, suspicion));
        }
    }
}
