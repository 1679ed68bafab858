namespace Bft.Messaging;

/// <summary>Q7: names one delivery of a job.</summary>
/// <param name="Generation">See <see cref="TopicProgress.Generation"/>.</param>
/// <param name="Job">The job.</param>
/// <param name="Count">The deliveries before this one.</param>
/// <param name="EndsBatch">Whether the job is the last message of its batch.</param>
internal readonly record struct Ticket(long Generation, JobId Job, int Count, bool EndsBatch)
{
    public JobRange Range => Job.Range(EndsBatch);
}

internal enum JobOutcome
{
    Handled,

    /// <summary>The job has expired, so no handler got it.</summary>
    Skipped,

    Failed,

    /// <summary>It did not begin, so this delivery does not count.</summary>
    Returned,

    /// <summary>It did not begin, because the witnesses no longer have it.</summary>
    Missing,

    /// <summary>It must become a dead letter.</summary>
    Dead,
}

/// <summary>How a delivery has ended.</summary>
/// <param name="Serial">Counts the worker's results, so that the leader can say which are stored.</param>
/// <param name="Ticket">The delivery.</param>
/// <param name="Outcome">What became of it.</param>
internal sealed record JobResult(long Serial, Ticket Ticket, JobOutcome Outcome)
{
    /// <summary>How long a failed or returned job waits.</summary>
    public long DelayMs { get; init; }

    /// <summary>The reason in a dead letter.</summary>
    public string Reason { get; init; } = "";

    /// <summary>The deliveries that a dead letter states.</summary>
    public int Deliveries { get; init; }
}

/// <summary>A job that a leader hands to a worker.</summary>
/// <param name="Ticket">Names the delivery.</param>
/// <param name="Content">Whatever the host needs to deliver it, or to load it.</param>
internal sealed record Offer(Ticket Ticket, object Content)
{
    /// <summary>Q5: the job with the same key that this worker must have finished first.</summary>
    public JobId? After { get; init; }

    /// <summary>Whether it is a dead letter's job that an operator has retried.</summary>
    public bool IsRetry { get; init; }

    /// <summary>Whether its last delivery ran alone in a process that crashed.</summary>
    public bool HasCrashedAlone { get; init; }

    /// <summary>Whether the worker must get the content from the witnesses.</summary>
    public bool NeedsLoading { get; init; }
}

/// <summary>What a worker and its leader say to each other. A session begins with a knock, a greeting and a report.</summary>
/// <param name="Worker">The worker's run.</param>
/// <param name="Session">Counts the worker's sessions.</param>
internal abstract record GroupFrame(ulong Worker, long Session);

internal sealed record Knock(ulong Worker, long Session) : GroupFrame(Worker, Session);

/// <summary>Answers a knock. The first report repeats <paramref name="Stamp"/>, the leader's clock, so it cannot be an old one.</summary>
internal sealed record Greeting(ulong Worker, long Session, TermId Term, long Stamp) : GroupFrame(Worker, Session);

/// <summary>Q8: the part of a session's first report that says all about the worker.</summary>
/// <param name="Stamp">That of the greeting.</param>
/// <param name="Subjects">The <see cref="SubjectClaim"/> of its patterns.</param>
/// <param name="IsolatesSuspects">See <see cref="ConsumeOptions.IsolateSuspects"/>.</param>
/// <param name="DuplicateWindow">See <see cref="ConsumeOptions.DuplicateWindow"/>.</param>
/// <param name="Held">The deliveries that are running, or whose results are not settled.</param>
internal sealed record Opening(long Stamp, string Subjects, bool IsolatesSuspects, int DuplicateWindow, IReadOnlyList<Ticket> Held);

/// <summary>A worker's results and wishes. It sends the next report only when this one is answered.</summary>
internal sealed record Report(ulong Worker, long Session, TermId Term, long Number) : GroupFrame(Worker, Session)
{
    public Opening? Opening { get; init; }

    public IReadOnlyList<JobResult> Results { get; init; } = [];

    /// <summary>The worker has an idle handler whenever it holds fewer jobs than this.</summary>
    public int Capacity { get; init; }

    /// <summary>How many jobs beyond its capacity it would finish within moments.</summary>
    public int Prefetch { get; init; }

    /// <inheritdoc cref="WorkerSession.WindowBytes"/>
    public int WindowBytes { get; init; }

    /// <summary>The number of the last answer that it has got.</summary>
    public long Seen { get; init; }

    /// <summary>Whether it has reported all that it has begun, and begins nothing more.</summary>
    public bool IsLeaving { get; init; }
}

/// <summary>A leader's answer to a report, or its further news.</summary>
internal sealed record Answer(ulong Worker, long Session, TermId Term, long Number) : GroupFrame(Worker, Session)
{
    /// <summary>The number of the last report that the leader has got.</summary>
    public long Heard { get; init; }

    /// <summary>Q6: whether the leader has a lease, so that this report gives the worker one.</summary>
    public bool IsConfirmed { get; init; }

    /// <summary>The serials of the results that every later leader will find.</summary>
    public IReadOnlyList<long> Settled { get; init; } = [];

    /// <summary>Those of them for which a dead letter was written.</summary>
    public IReadOnlyList<long> DeadLetters { get; init; } = [];

    public IReadOnlyList<Offer> Jobs { get; init; } = [];

    /// <summary>Whether further jobs may wait until the worker says that it has seen these.</summary>
    public bool WantsReport { get; init; }

    /// <summary>Whether a leaving worker holds nothing any more.</summary>
    public bool IsLast { get; init; }

    /// <summary>Whether the worker takes other subjects than the leader, and so must stop.</summary>
    public bool IsRefused { get; init; }
}

/// <summary>The way between a leader and a worker.</summary>
/// <param name="Witness">The witness's place in the committee.</param>
/// <param name="Caller">For the leader, that witness's number for the worker's call.</param>
internal readonly record struct FrameRoute(int Witness, ulong Caller = 0)
{
    /// <summary>The way to the leader's own handlers.</summary>
    public static FrameRoute Local { get; } = new(-1);
}
