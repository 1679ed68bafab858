using Bft.Client;

namespace Bft.Messaging;

/// <summary>What a group knows about a job's part in crashes.</summary>
[Flags]
internal enum Suspicion : byte
{
    None = 0,

    /// <summary>The member that last held the job crashed or fell silent.</summary>
    Crashed = 1,

    /// <summary>That member held no other job, so the crash was this job's doing.</summary>
    CrashedAlone = 2,

    /// <summary>The present holder runs nothing else beside the job.</summary>
    RunsAlone = 4,
}

/// <summary>The state of an open job that was claimed or retried. Of two marks, every member keeps the same one.</summary>
/// <param name="Count">The deliveries that have ended, or that a crash may have ended.</param>
/// <param name="Version">Grows with each change of the holder, and begins at 0 with each count.</param>
/// <param name="Holder">The run of the worker that holds the next delivery, or 0.</param>
/// <param name="DueMs">The time before which the job must not come again, in milliseconds since 1970.</param>
/// <param name="Suspicion">The job's part in crashes.</param>
/// <param name="Origin">For a retried dead letter, where the job itself is.</param>
internal readonly record struct Mark(int Count, int Version, ulong Holder, long DueMs, Suspicion Suspicion = Suspicion.None, Origin? Origin = null)
{
    /// <summary>The highest count and version that a record can hold.</summary>
    public const int NumberMax = 1 << 30;

    /// <summary>The counter of the term that wrote it, or 0.</summary>
    /// <remarks>A leader knows all that earlier terms have handed out, so its marks outrank a deposed leader's late ones.</remarks>
    public long Term { get; init; }

    /// <summary>Whether the job is held, has failed or is retried. A job that was only given back has not begun.</summary>
    public bool HasBegun => Count > 0 || Holder != 0 || Origin is not null;

    public bool IsNewerThan(Mark other) =>
        (Term, Count, Version, Holder, DueMs, (byte)Suspicion, Origin?.RetriedMs).CompareTo(
            (other.Term, other.Count, other.Version, other.Holder, other.DueMs, (byte)other.Suspicion, other.Origin?.RetriedMs)) > 0;

    /// <summary>Returns the mark that gives the next delivery to a member, or with 0 to nobody.</summary>
    public Mark HeldBy(ulong holder, bool isAlone = false) => this with
    {
        Version = Math.Min(Version + 1, NumberMax),
        Holder = holder,
        Suspicion = isAlone ? Suspicion | Suspicion.RunsAlone : Suspicion & ~Suspicion.RunsAlone,
    };

    /// <summary>Returns the mark that counts the claimed delivery as ended without success.</summary>
    public Mark Counted(long dueMs, Suspicion suspicion = Suspicion.None) =>
        this with { Count = Math.Min(Count + 1, NumberMax), Version = 0, Holder = 0, DueMs = dueMs, Suspicion = suspicion };

    /// <summary>Returns the mark that counts the claimed delivery as ended by its holder's crash.</summary>
    public Mark Crashed() =>
        Counted(dueMs: 0, Suspicion.HasFlag(Suspicion.RunsAlone) ? Suspicion.Crashed | Suspicion.CrashedAlone : Suspicion.Crashed);
}

/// <summary>What the mark of a retried dead letter stands for.</summary>
/// <param name="Job">The position of the job.</param>
/// <param name="RetriedMs">When the operator retried it, or 0. It only tells reports how long the job has waited.</param>
internal sealed record Origin(MessagePosition Job, long RetriedMs = 0);
