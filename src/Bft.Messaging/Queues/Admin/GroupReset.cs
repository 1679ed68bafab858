using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>A new start for a group in one topic. Nothing changes until <see cref="ApplyAsync"/> is called.</summary>
/// <remarks>Every job before the start counts as finished, and every job after it as new. Dead letters stay as they are.</remarks>
public sealed class GroupReset
{
    private readonly MessageBus _bus;
    private readonly string _group;
    private readonly JobRange[] _before;

    private GroupReset(MessageBus bus, string group, Topic topic, JobRange[] before) => (_bus, _group, Topic, _before) = (bus, group, topic, before);

    /// <summary>The topic of the jobs.</summary>
    public Topic Topic { get; }

    /// <summary>The jobs that are open after the reset.</summary>
    public long Open { get; private init; }

    /// <summary>The finished jobs that run again.</summary>
    public long Repeated { get; private init; }

    /// <summary>The open jobs that will never run.</summary>
    public long Skipped { get; private init; }

    /// <summary>Whether the counts are exact, as in <see cref="GroupTopicStatus.IsExact"/>.</summary>
    public bool IsExact { get; private init; }

    /// <summary>Whether retention has deleted progress. More jobs may then be repeated, and fewer skipped, than the counts say.</summary>
    public bool IsProgressLost { get; private init; }

    /// <summary>Replaces the group's progress in the topic. Running members follow by themselves.</summary>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <exception cref="PolicyException">This client may not publish to the group's topic.</exception>
    public async Task ApplyAsync(CancellationToken cancellationToken = default)
    {
        GroupHistory history = await GroupHistory.ReadAsync(_bus, _group, cancellationToken).ConfigureAwait(false);
        Cursor head = await _bus.Client.GetHeadAsync(Topic, cancellationToken).ConfigureAwait(false);
        HashSet<StreamKey> streams = [.. head.Positions.Keys.Select(StreamKey.Of)];
        string subject = GroupTopic.SubjectOf(Topic);
        TopicProgress progress = history.Log.ProgressOf(subject);

        // The ranges in other streams are those of dead letters, which must stay handled.
        JobRange[] finished = [.. progress.Finished.Where(range => !streams.Contains(range.Stream)), .. _before];
        history.Log.Reset(subject, _bus.Now.ToUnixTimeMilliseconds(), hasJobs: streams.Count > 0, finished);
        await history.WriteSnapshotAsync(Topic, cancellationToken).ConfigureAwait(false);

        // U2: the witnesses must keep what runs again, even if no member starts for a long time.
        Topic records = GroupHistory.TopicOf(history.Group);
        await new DoneReports(_bus.Client, Topic, records.Name).SendAsync(
            GroupHold.GenerationOf(_bus.Client, records, progress),
            head.Positions.Keys.Select(id => new Slot(id, new Sequence(progress.SkipFinished(new(StreamKey.Of(id), default)).Sequence))),
            cancellationToken).ConfigureAwait(false);
    }

    internal static async Task<GroupReset> PlanAsync(
        MessageBus bus, string group, Topic topic, SubscriptionOptions to, long readBytesMax, CancellationToken cancellationToken)
    {
        GroupHistory history = await GroupHistory.ReadAsync(bus, group, cancellationToken).ConfigureAwait(false);
        await Version1Migration.RunAsync(bus.Client, topic, history.Log, cancellationToken).ConfigureAwait(false);
        string subject = GroupTopic.SubjectOf(topic);

        // For the earliest start, what retention has deleted counts as finished, or the members would report it as a loss.
        Cursor? start = await bus.Client.FindStartAsync(topic, to, cancellationToken).ConfigureAwait(false);
        IEnumerable<(StreamId Stream, Sequence First)> starts = start is not null
            ? start.Positions.Select(stream => (stream.Key, stream.Value.Next))
            : (await bus.Client.GetStreamsAsync(topic, null, cancellationToken).ConfigureAwait(false)).Select(stream => (stream.Stream, stream.Start));
        JobRange[] before =
            [.. starts.Where(one => !one.First.IsFirst).Select(one => new JobRange(StreamKey.Of(one.Stream), default, new Offset(one.First.Value, 0)))];

        OpenJobCounter counter = new(bus, topic, history.Group, readBytesMax);
        TopicProgress now = history.Log.ProgressOf(subject);
        if (to.From != StartFrom.Latest && bus.Client.ParkedTopicOf(topic, GroupHistory.TopicOf(history.Group).Name) is not null)
        {
            // U4: parked jobs lie below the floors, where no times are known. They stay open unless the start is above those.
            OpenJobCount open = await counter.CountAsync(now, cancellationToken).ConfigureAwait(false);
            ILookup<StreamKey, JobRange> parked = open.Parked.ToLookup(job => job.Stream);
            IReadOnlyList<StreamInfo> kept = await bus.Client.GetStreamsAsync(topic, null, cancellationToken).ConfigureAwait(false);
            before = [.. kept.SelectMany(stream => FinishedIn(stream, start, parked)).Where(range => range.From < range.To)];
        }

        TopicProgress after = new();
        TopicProgress both = new();
        foreach (JobRange range in before)
        {
            after.Finish(range);
            both.Finish(range);
        }

        both.Merge(now.ToSection(subject) with
        {
            Generation = 0,
            Marks = now.Marks.Where(job => job.Value.Origin is { } retried && !after.IsFinished(JobId.Of(retried.Job))),
        });
        OpenJobCount[] counts = await Task.WhenAll(
            counter.CountAsync(now, cancellationToken),
            counter.CountAsync(after, cancellationToken),
            counter.CountAsync(both, cancellationToken)).ConfigureAwait(false);
        return new GroupReset(bus, history.Group, topic, before)
        {
            Open = counts[1].Open,
            Repeated = Math.Max(counts[1].Open - counts[2].Open, 0),
            Skipped = Math.Max(counts[0].Open - counts[2].Open, 0),
            IsExact = Array.TrueForAll(counts, count => count.IsExact),
            IsProgressLost = !history.Log.IsWhole(subject),
        };
    }

    private static IEnumerable<JobRange> FinishedIn(StreamInfo kept, Cursor? start, ILookup<StreamKey, JobRange> parked)
    {
        ulong first = start?.PositionOf(kept.Stream).Next.Value ?? 0;
        JobRange range = new(StreamKey.Of(kept.Stream), default, new Offset(Math.Max(first, kept.Start.Value), 0));
        return first > kept.Start.Value ? [range] : Without(range, parked[range.Stream]);
    }

    private static IEnumerable<JobRange> Without(JobRange range, IEnumerable<JobRange> jobs)
    {
        foreach (JobRange job in jobs.Where(job => job.From < range.To))
        {
            yield return range with { To = job.From };
            range = range with { From = job.To };
        }

        yield return range;
    }
}
