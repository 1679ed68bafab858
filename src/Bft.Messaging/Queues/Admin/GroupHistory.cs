using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>One reading of a group's topic by somebody who is no member, and the record that may follow from it.</summary>
internal sealed class GroupHistory : IRecordSink
{
    private const int ReadingsMax = 5;
    private const int LetterTopicsMax = 8;

    /// <summary>Members write changes of this size all the time, so no retention is a reason to refuse one.</summary>
    private const int SmallChangeBytes = 1024;

    private readonly Dictionary<StreamKey, ulong> _floors = []; // bound: the streams of the group's topic
    private readonly Dictionary<Topic, long> _letterTopics = []; // with the last term that has named each; bound: LetterTopicsMax
    private readonly Lock _gate = new();
    private readonly MessageBus _bus;
    private readonly string _group;
    private readonly SnapshotSchedule _snapshots;
    private readonly GroupRetention _retention;
    private bool _areGapsCertain;

    private GroupHistory(MessageBus bus, string group, GroupRetention retention) =>
        (_bus, _group, _retention, _snapshots) = (bus, group, retention, new SnapshotSchedule(retention, run: 0));

    /// <summary>The group's full name.</summary>
    public string Group => _group;

    public GroupLog Log { get; } = new();

    public MemberList Members { get; } = new();

    /// <summary>The keys that have written records, and so were members then.</summary>
    public HashSet<PublicKey> Writers { get; } = []; // bound: the streams of the group's topic

    public Topic UsualLetters => new($"dead/{_group}");

    /// <summary>The topics of dead letters that its leaders have used, with the last one first. There is at least one.</summary>
    public Topic[] LetterTopics =>
        [.. _letterTopics.OrderByDescending(named => named.Value).Select(named => named.Key).DefaultIfEmpty(UsualLetters)];

    /// <summary>Whether no progress is lost, not even in a topic of which no record is left.</summary>
    public bool IsWhole => Log.HasAllTopics;

    /// <summary>An operator is no member, so its record has no run.</summary>
    private MemberState Operator => new() { TimeMs = Math.Max(_bus.Now.ToUnixTimeMilliseconds(), 0) };

    /// <summary>Reads the topic, and again if it has a gap that no snapshot covers.</summary>
    /// <remarks>
    /// Retention may delete records during a reading, while the snapshot that replaces them lies beyond that reading's end.
    /// A gap is real only if it was there before a reading began.
    /// </remarks>
    /// <exception cref="PolicyException">This client may not read the group's topic.</exception>
    public static async Task<GroupHistory> ReadAsync(MessageBus bus, string group, CancellationToken cancellationToken)
    {
        string found = await bus.Client.FindGroupAsync(group, cancellationToken).ConfigureAwait(false);
        return await ReadFoundAsync(bus, found, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Reads the topic of a group whose full name is known.</summary>
    public static async Task<GroupHistory> ReadFoundAsync(MessageBus bus, string group, CancellationToken cancellationToken)
    {
        GroupHistory? before = null;
        for (int reading = 1; ; reading++)
        {
            // The topic of the jobs matters only for writing.
            GroupTopic topic = new(bus.Client, TopicOf(group), group, isMember: false);
            await using (topic.ConfigureAwait(false))
            {
                GroupHistory history = new(bus, group, topic.Retention);
                await topic.ReadHistoryAsync(history, cancellationToken).ConfigureAwait(false);
                history._areGapsCertain = history.IsWhole || (before is not null && history.LacksTheSameAs(before));
                if (history._areGapsCertain || reading == ReadingsMax)
                {
                    return history;
                }

                before = history;
            }
        }
    }

    public static Topic TopicOf(string group) => new($"group/{group}");

    /// <exception cref="MessagingStateException">Retention has deleted progress in the topic.</exception>
    public void ThrowIfLost(Topic jobs)
    {
        if (!Log.IsWhole(GroupTopic.SubjectOf(jobs)))
        {
            throw new MessagingStateException(
                $"Retention has deleted progress that the group '{PlainText.Escape(_group)}' may need in the topic '{PlainText.Escape(jobs.Name)}'. "
                + "Decide where it continues with `bft group reset GROUP --topic TOPIC --from earliest` or `--from latest`.");
        }
    }

    /// <summary>Records changes that were applied to whole progress, or a snapshot in their place if one is due.</summary>
    /// <exception cref="MessagingStateException">The changes would push the group's progress out of its topic.</exception>
    public Task WriteChangesAsync(IReadOnlyDictionary<Topic, ProgressChanges> changes, CancellationToken cancellationToken)
    {
        ProgressRecord record = new(Operator, [.. changes.Select(topic => topic.Value.Take(GroupTopic.SubjectOf(topic.Key)))]);
        int bytes = RecordCodec.Encode(record, int.MaxValue).Sum(part => part.Length);
        if (bytes > SmallChangeBytes && bytes > _retention.Bytes / 3)
        {
            throw new MessagingStateException(FormattableString.Invariant(
                $"The change takes {bytes:N0} bytes, so retention could delete the group's progress. ")
                + "Handle fewer dead letters at once, or raise retainBytes of the group's topic.");
        }

        // Nobody may write for a long time after an operator, just as after a member that stops.
        _snapshots.OnMessage(new GroupMessage(default, 0, "", default, bytes), new LogEntry(record), record.Member.TimeMs);
        return _snapshots.IsDueAtEnd(record.Member.TimeMs)
            ? WriteSnapshotAsync(changes.Keys.First(), cancellationToken)
            : WriteAsync(changes.Keys.First(), record, cancellationToken);
    }

    /// <exception cref="MessagingStateException">The snapshot would declare progress lost that may still exist.</exception>
    public Task WriteSnapshotAsync(Topic jobs, CancellationToken cancellationToken) => _areGapsCertain
        ? WriteAsync(jobs, Log.Snapshot(Operator), cancellationToken)
        : throw new MessagingStateException(
            "Retention deletes the group's records faster than they can be read, so nothing was changed. Try again, or stop the group's members first.");

    void IRecordSink.OnMessage(GroupMessage message, (PublicKey Sender, MessagePosition Position)? source, bool isLive)
    {
        lock (_gate)
        {
            LogEntry entry = Log.OnMessage(message);
            _snapshots.OnMessage(message, entry, Math.Min(_bus.Now.ToUnixTimeMilliseconds(), entry.Record?.Member.TimeMs ?? 0));
            Members.OnMessage(source!.Value.Sender, source.Value.Position, message, entry);
            Writers.Add(source.Value.Sender);

            // An operator's record has no term of its own, and repeats the name so that it outlasts the leader's records.
            Topic letters = message.DeadLetterTopic ?? UsualLetters;
            _letterTopics[letters] = Math.Max(_letterTopics.GetValueOrDefault(letters), message.Term.Own == 0 ? message.Term.Highest : message.Term.Own);
            if (_letterTopics.Count > LetterTopicsMax)
            {
                _letterTopics.Remove(_letterTopics.MinBy(named => named.Value).Key);
            }
        }
    }

    void IRecordSink.OnGap(StreamKey stream, ulong floor)
    {
        lock (_gate)
        {
            Log.OnGap(stream, floor);
            _floors[stream] = Math.Max(floor, _floors.GetValueOrDefault(stream));
        }
    }

    void IRecordSink.OnPurged(IReadOnlyList<StreamKey> streams)
    {
        lock (_gate)
        {
            Log.OnPurged(streams);
        }
    }

    void IRecordSink.OnHistoryRead()
    {
        lock (_gate)
        {
            Log.OnHistoryRead();
        }
    }

    private bool LacksTheSameAs(GroupHistory before) => _floors.All(gap => before._floors.GetValueOrDefault(gap.Key) >= gap.Value);

    private async Task WriteAsync(Topic jobs, ProgressRecord record, CancellationToken cancellationToken)
    {
        Topic letters = LetterTopics[0];
        GroupTopic topic = new(_bus.Client, jobs, _group, isMember: true) { DeadLetterTopic = letters == UsualLetters ? null : letters };
        await using (topic.ConfigureAwait(false))
        {
            bool isSnapshot = record.Snapshot is not null;
            byte[][] parts = [.. isSnapshot ? Log.EncodeWatermarks(_retention) : [], .. RecordCodec.Encode(record, topic.PayloadBytesMax)];
            OutgoingRecord outgoing = new(parts, isSnapshot, Term: new TermHeader(0, Log.HighestTerm));
            await topic.StoreAsync(outgoing, cancellationToken).ConfigureAwait(false);
        }
    }
}
