namespace Bft.Messaging.Tests;

public sealed class GroupLogTests
{
    private static readonly string First = new('a', 32), Second = new('b', 32);
    private static readonly StreamKey Writer = new(1, 0), Other = new(2, 0);
    private static readonly JobId Job = new(new StreamKey(9, 0), default);

    private readonly GroupLog _log = new();

    [Fact]
    public void Progress_is_whole_only_if_a_snapshot_covers_every_gap()
    {
        Assert.True(_log.IsWhole(First));
        _log.OnGap(Other, floor: 5);
        Read(_log, Writer, 0, Snapshot(covered: 4));
        Assert.False(_log.IsWhole(First));

        Read(_log, Writer, 1, Snapshot(covered: 5));
        Assert.True(_log.IsWhole(First) && _log.IsWhole(Second));

        _log.OnGap(Other, floor: 6);
        Assert.False(_log.IsWhole(First));
    }

    [Fact]
    public void A_snapshot_covers_its_own_stream_up_to_itself()
    {
        _log.OnGap(Writer, floor: 7);
        Read(_log, Writer, 7, Snapshot(covered: 0));

        Assert.True(_log.IsWhole(First));
    }

    [Fact]
    public void A_snapshot_keeps_the_subjects_of_every_topic_and_a_reset_after_a_purge_ends_them()
    {
        string images = SubjectClaim.Of(["image/#"]);
        ProgressRecord finished = new(new MemberState(), [new ProgressSection(Second, 0, [Job.Range(endsBatch: true)], [])]);
        _log.OnMessage(new GroupMessage(Other, 0, Second, RecordCodec.Encode(finished, int.MaxValue)[0], Bytes: 100, images));
        GroupLog newcomer = new();

        Read(newcomer, Writer, 0, _log.Snapshot(new MemberState(), header: (First, "")));
        Assert.Equal(images, newcomer.ClaimIn(Second));

        newcomer.Reset(Second, nowMs: 1000, hasJobs: false);
        Read(_log, Writer, 1, newcomer.Snapshot(new MemberState()));
        Assert.Null(_log.ClaimIn(Second));
    }

    [Fact]
    public void U2_a_snapshot_covers_all_that_the_one_before_it_did()
    {
        Read(_log, Writer, 0, Snapshot(covered: 5));

        Assert.Equal(5UL, _log.Snapshot(new MemberState()).Snapshot!.Covers[Other]);
    }

    [Fact]
    public void U2_a_record_that_a_snapshot_has_seen_in_part_is_not_replaced()
    {
        ReplacedRecords replaced = new();
        byte[] small = RecordCodec.Encode(Changes(First), int.MaxValue)[0];
        byte[][] batches = [small, small, .. RecordCodec.Encode(Snapshot(covered: 0), payloadBytesMax: 30), small];
        foreach ((int sequence, byte[] payload) in batches.Index())
        {
            replaced.OnMessage(new GroupMessage(Other, (ulong)sequence, First, payload, 30), default);
        }

        replaced.OnMessage(new GroupMessage(Writer, 0, First, small, 30), new LogEntry(Snapshot(covered: 4)));

        Assert.Equal(2UL, replaced.FirstKept()[Other]);
    }

    [Fact]
    public void A_snapshot_whose_first_part_was_deleted_counts_for_nothing()
    {
        IReadOnlyList<byte[]> parts = RecordCodec.Encode(Snapshot(covered: 0), payloadBytesMax: 30);
        _log.OnGap(Writer, floor: 1);

        Assert.All(Enumerable.Range(1, parts.Count - 1), i => Assert.Equal(default, _log.OnMessage(new(Writer, (ulong)i, First, parts[i], 30))));
        Assert.False(_log.IsWhole(First) || _log.ProgressOf(First).IsFinished(Job));
    }

    [Fact]
    public void A_half_deleted_record_is_missed_only_if_its_rest_follows()
    {
        GroupMessage[] parts = [.. RecordCodec.Encode(Changes(Second), payloadBytesMax: 30)
            .Select((part, sequence) => new GroupMessage(Other, (ulong)sequence, First, part, 30))];
        GroupLog newcomer = new();
        _log.OnMessage(parts[0]);
        newcomer.OnGap(Other, floor: 1);
        Read(newcomer, Writer, 0, _log.Snapshot(new MemberState()));
        Assert.True(newcomer.IsWhole(Second));

        foreach (GroupMessage part in parts[1..])
        {
            _log.OnMessage(part);
            newcomer.OnMessage(part);
        }

        Assert.False(newcomer.IsWhole(Second));
        Read(newcomer, Writer, 1, _log.Snapshot(new MemberState()));
        Assert.True(newcomer.IsWhole(Second) && newcomer.ProgressOf(Second).IsFinished(Job));
    }

    [Fact]
    public void A_snapshot_keeps_the_progress_in_all_topics()
    {
        Read(_log, Other, 0, Changes(First));
        Read(_log, Other, 1, Changes(Second));
        GroupLog newcomer = new();
        newcomer.OnGap(Other, floor: 2);
        Read(newcomer, Writer, 0, _log.Snapshot(new MemberState()));

        Assert.All([First, Second], subject => Assert.True(newcomer.IsWhole(subject) && newcomer.ProgressOf(subject).IsFinished(Job)));
    }

    [Fact]
    public void A_reset_makes_its_own_topic_whole_and_outlasts_older_records()
    {
        GroupLog newcomer = new();
        foreach (GroupLog log in (GroupLog[])[_log, newcomer])
        {
            log.OnGap(Other, floor: 2);
            Read(log, Other, 2, Changes(First));
            Read(log, Other, 3, Changes(Second));
        }

        _log.ProgressOf(First).Reset(generation: 1);
        _log.Vouch(First);
        Read(newcomer, Writer, 0, _log.Snapshot(new MemberState()));
        Read(newcomer, Other, 4, Changes(First));

        Assert.Equal((true, false), (newcomer.IsWhole(First), newcomer.IsWhole(Second)));
        Assert.False(newcomer.ProgressOf(First).IsFinished(Job));
    }

    [Fact]
    public void A_record_of_version_1_makes_its_own_topic_whole()
    {
        byte[] old = new GroupRecord(1, IsLeaving: true, 0, new(), new(), new Dictionary<Client.MessagePosition, Attempt>()).Encode();
        _log.OnMessage(new GroupMessage(Writer, 0, First, old, old.Length));
        _log.OnGap(Other, floor: 9);
        _log.OnHistoryRead();

        Assert.Equal((true, false), (_log.IsWhole(First), _log.IsWhole(Second)));
    }

    private static ProgressRecord Changes(string subject) => new(new MemberState(), [new(subject, 0, [Job.Range(endsBatch: true)], [])]);

    private static ProgressRecord Snapshot(ulong covered) =>
        Changes(First) with { Snapshot = new SnapshotScope(new Dictionary<StreamKey, ulong> { [Other] = covered }, HasAllTopics: true) };

    private static void Read(GroupLog log, StreamKey stream, ulong sequence, ProgressRecord record) =>
        Assert.NotNull(log.OnMessage(new GroupMessage(stream, sequence, First, RecordCodec.Encode(record, int.MaxValue)[0], 100)).Record);
}
