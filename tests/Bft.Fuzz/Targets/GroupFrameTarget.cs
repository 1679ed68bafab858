using Bft.Fuzz.Samples;
using Bft.Messaging;
using Google.Protobuf;
using V1 = Bft.Wire.V1;

namespace Bft.Fuzz.Targets;

/// <summary>What a worker and its leader say to each other, after its signature has been checked.</summary>
internal sealed class GroupFrameTarget() : Target<GroupFrame?>("group-frame")
{
    private const string Subject = ProgressRecordTarget.Subject;
    private const ulong LeaderRun = 1;
    private const ulong WorkerRun = 2;

    private static readonly TermId Term = new(1, LeaderRun);
    private static readonly JobId First = new(new StreamKey(1, 1), new Offset(1, 0));
    private static readonly JobId Second = First with { At = new Offset(1, 1) };
    private static readonly Opening Opening = new(Stamp: 0, SubjectClaim.Of(null), IsolatesSuspects: true, DuplicateWindow: 0, Held: []);
    private static readonly QueueSettings Settings = new(MaxAckPending: 4, MaxDeliver: 3, AckWaitMs: null, AwaitsHandlers: true);

    public override int LengthMax => 4096;

    /// <summary>Only members reach this decoder. An empty entry of two bytes becomes an object, and a refusal is an exception.</summary>
    public override long AllocatedMax(int length) => (128L * length) + (64 * 1024);

    public override IEnumerable<Seed> Seeds()
    {
        Ticket first = new(Generation: 0, First, Count: 0, EndsBatch: false);
        Ticket second = first with { Job = Second, EndsBatch = true };
        Report report = new(WorkerRun, Session: 1, Term, Number: 2) { Capacity = 1, Prefetch = 3, WindowBytes = 16_384, Seen = 1 };
        Answer answer = new(WorkerRun, Session: 1, Term, Number: 1) { Heard = 1, IsConfirmed = true, Settled = [1], DeadLetters = [1] };
        (string Name, GroupFrame Frame)[] samples =
        [
            ("knock", new Knock(WorkerRun, Session: 2)),
            ("greeting", new Greeting(WorkerRun, Session: 1, Term, Stamp: 5)),
            ("opening", report with { Session = 2, Number = 1, Opening = Opening with { Held = [first, second] } }),
            ("results", report with { Results = [new(1, first, JobOutcome.Handled), new(2, second, JobOutcome.Failed) { DelayMs = 1000 }] }),
            ("leaving", report with { Results = [new(1, first, JobOutcome.Dead) { Reason = "größer", Deliveries = 3 }], IsLeaving = true }),
            ("answer", answer with { Jobs = [new(first, Subject) { HasCrashedAlone = true }, new(second, Subject) { After = First }] }),
        ];
        return samples.SelectMany(sample => Edges.Of(sample.Name, GroupFrameCodec.ToMessage(sample.Frame).ToByteArray()));
    }

    protected override GroupFrame? Decode(byte[] input) => GroupFrameCodec.TryParse(input, verify: _ => _ => Subject);

    protected override Outcome Judge(byte[] input, GroupFrame? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected(0);
        }

        V1.GroupMessage written = GroupFrameCodec.ToMessage(decoded);
        bool isSame = Decode(written.ToByteArray()) is { } again && GroupFrameCodec.ToMessage(again).Equals(written);
        OracleException.Require(isSame, "The frame differs once it is written again.");
        return Outcome.Accepted.With(decoded.GetType().Name).Sized(PassToLeader(decoded)).Sized(PassToWorker(decoded));
    }

    /// <summary>The leader has handed two jobs to the worker. Returns the size of its next record, which must be readable.</summary>
    private static int PassToLeader(GroupFrame frame)
    {
        Leader leader = new(LeaderRun, Subject, Settings, new MemberClock()) { MayClaim = true };
        leader.OnHistoryRead(hasJobs: true);
        leader.Advance();
        leader.Intake.OnRead(new JobFacts(First, Key: 7, DueMs: 0, Bytes: 10, EndsBatch: false), Subject);
        leader.Intake.OnRead(new JobFacts(Second, Key: 7, DueMs: 0, Bytes: 10, EndsBatch: true), Subject);
        Report first = new(WorkerRun, Session: 1, Term, Number: 1) { Opening = Opening, Capacity = 1, Prefetch = 1, WindowBytes = 16_384 };
        leader.Workers.OnFrame(default, default, first);
        OracleException.Require(Store(leader, sequence: 0) > 0, "The leader has not marked the jobs.");
        leader.Workers.OnFrame(default, default, frame);
        leader.Advance();
        return Store(leader, sequence: 1);
    }

    private static int Store(Leader leader, ulong sequence)
    {
        if (leader.TryTakeRecord() is not { } record)
        {
            return 0;
        }

        foreach (byte[] part in record.Parts)
        {
            GroupMessage message = new(new StreamKey(9, 9), sequence, Subject, part, part.Length, Term: record.Term);
            OracleException.Require(leader.OnMessage(message, isLive: true), "The leader's record is unreadable.");
        }

        leader.OnStored();
        leader.Advance();
        return record.Parts[^1].Length;
    }

    /// <summary>Returns how many jobs the worker has begun.</summary>
    private static int PassToWorker(GroupFrame frame)
    {
        MemberClock clock = new();
        Worker worker = new(WorkerRun, Settings, clock) { Demand = 1 };
        worker.OnGreeting(frame as Greeting ?? new Greeting(WorkerRun, Session: 1, Term, Stamp: 0), default);
        worker.TryTakeReport();
        if (frame is not Answer answer || !worker.OnAnswer(answer))
        {
            return 0;
        }

        while (worker.ToLoad.TryDequeue(out JobDelivery? job))
        {
            worker.OnLoaded(job, Subject);
        }

        int begun = 0;
        for (; worker.TryTake() is { } next; begun++)
        {
            worker.Ack(next);
        }

        OracleException.Require(begun == 0 || answer.IsConfirmed, "A worker without a lease has begun a job.");
        return begun;
    }
}
