using Bft.Client;
using Bft.Fuzz.Samples;
using Bft.Messaging;
using Bft.Protocol.Model;
using Mark = Bft.Messaging.Mark;

namespace Bft.Fuzz.Targets;

/// <summary>A group record of version 2 in one message, as a member reads it and passes it on in its snapshot.</summary>
internal sealed class ProgressRecordTarget() : Target<ProgressRecord?>("progress-record")
{
    public const string Subject = "00112233445566778899aabbccddeeff";

    /// <summary>A compressed record may be a thousand times longer than its message.</summary>
    public override int LengthMax => 2048;

    /// <summary>A section of 20 bytes becomes several objects, and it can hold a record of version 1.</summary>
    public override long AllocatedMax(int length) => (64L * length) + (16 * 1024);

    /// <summary>Returns what a newcomer reads from the snapshot of a member that has read a message, or null if it cannot.</summary>
    public static GroupLog? PassOn(byte[] payload)
    {
        (GroupLog member, GroupLog newcomer) = (new(), new());
        member.OnMessage(MessageOf(payload));
        byte[] snapshot = RecordCodec.Encode(member.Snapshot(new MemberState()), int.MaxValue)[0];
        return newcomer.OnMessage(MessageOf(snapshot)).Record is null ? null : newcomer;
    }

    public override IEnumerable<Seed> Seeds()
    {
        (StreamId stream, StreamKey key) = (World.Batches[0].Reference.Stream, StreamKey.Of(World.Batches[0].Reference.Stream));
        MemberState member = new() { Run = 7, Number = 3, TimeMs = 1_800_000_000_000, IsLeading = true };
        Mark mark = new(Count: 2, Version: 1, Holder: 7, DueMs: 1_800_000_001_000, Suspicion.Crashed);
        Origin origin = new(new MessagePosition(stream, new Sequence(1), 2), RetriedMs: 1500);
        ProgressSection section = new(
            Subject,
            Generation: 0,
            [new(key, default, new(2, 0)), new(key, new(2, 1), new(2, 3))],
            [(new(key, new(2, 0)), mark), (new(key, new(9, 0)), mark with { Holder = 0, Origin = origin })]);
        GroupRecord old = new(1, IsLeaving: true, 0, new() { [stream, 3] = new Offset(5, 0) }, new(), new Dictionary<MessagePosition, Attempt>());
        SnapshotScope scope = new(new Dictionary<StreamKey, ulong> { [key] = 12 }, HasAllTopics: true);
        Offset last = new(Sequence.MaxValue, Mark.NumberMax);
        ProgressSection highest = new(Subject, SectionCodec.TimeMsMax, [new(key, new(1, 0), last)], [(new(key, last), mark with { Count = Mark.NumberMax })]);
        IEnumerable<JobRange> many = Enumerable.Range(0, 400).Select(i => new JobRange(key, new((ulong)i, 1), new((ulong)i, 2)));
        return
        [
            .. Edges.Of("changes", Encode(new(member, [section])), 2),
            .. Edges.Of("snapshot", Encode(new(member, [section with { Version1 = old }, section with { Subject = new('f', 32) }], scope))),
            .. Edges.Of("compressed", Encode(new(member, [section with { Finished = many }]))),
            new("highest-numbers", Encode(new(member with { Number = long.MaxValue, TimeMs = SectionCodec.TimeMsMax }, [highest]))),
        ];

        static byte[] Encode(ProgressRecord record) => RecordCodec.Encode(record, int.MaxValue)[0];
    }

    /// <summary>Only a fixed limit bounds what a compressed record allocates, so <see cref="Judge"/> reads those.</summary>
    protected override ProgressRecord? Decode(byte[] input) =>
        RecordCodec.TryParsePart(input) is { IsCompressed: false } part ? RecordCodec.TryParse(part.Bytes.ToArray(), isCompressed: false, term: 0) : null;

    protected override Outcome Judge(byte[] input, ProgressRecord? decoded)
    {
        GroupLog log = new();
        LogEntry entry = log.OnMessage(MessageOf(input));
        if (entry.Record is not { } record)
        {
            OracleException.Require(entry.Version1 is not null || !log.Subjects.Any(), "A message that is no record has changed the progress.");
            return Outcome.Rejected(entry.IsMalformed ? 1 : 0);
        }

        GroupLog? passedOn = PassOn(input);
        OracleException.Require(passedOn is not null, "The snapshot of a member that has read this record is unreadable.");
        foreach (string subject in log.Subjects)
        {
            (TopicProgress before, TopicProgress after) = (log.ProgressOf(subject), passedOn!.ProgressOf(subject));
            OracleException.Require(
                before.Generation == after.Generation && before.Finished.SequenceEqual(after.Finished) && before.Marks.SequenceEqual(after.Marks),
                "The progress differs once it is passed on.");
        }

        QueueSettings settings = new(MaxAckPending: 4, MaxDeliver: 3, AckWaitMs: null, AwaitsHandlers: true) { IsGroup = true };
        Leader leader = new(run: 1, Subject, settings, new MemberClock()) { MayClaim = true };
        leader.OnMessage(MessageOf(input), isLive: false);
        leader.OnHistoryRead(hasJobs: true);
        leader.Advance();
        OracleException.Require(leader.TryTakeRecord() is not null, "A member that has read this record cannot claim a term.");
        return Outcome.Accepted.With(record.Snapshot is null ? "changes" : "snapshot").Sized(record.Sections.Count)
            .Sized(record.Sections.Sum(section => section.Finished.Count())).Sized(record.Sections.Sum(section => section.Marks.Count()));
    }

    private static GroupMessage MessageOf(byte[] payload) => new(new StreamKey(1, 1), Sequence: 0, Subject, payload, payload.Length);
}
