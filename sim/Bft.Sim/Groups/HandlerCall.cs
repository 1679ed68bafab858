namespace Bft.Sim.Groups;

internal enum Outcome
{
    Running,
    Acked,
    Failed,

    /// <summary>The handler asked for a dead letter at once.</summary>
    Rejected,

    /// <summary>Its time ended in a consumer that does not await handlers.</summary>
    Expired,

    /// <summary>Its process stopped or crashed.</summary>
    Interrupted,
}

/// <summary>One delivery of a job, as the application sees it.</summary>
internal sealed class HandlerCall(JobStory story, ProcessLife process, int number, long startMs)
{
    public JobStory Story => story;

    public ProcessLife Process => process;

    /// <summary>The delivery count that the application was told.</summary>
    public int Number => number;

    public long StartMs { get; } = startMs;

    /// <summary>Since when its time to acknowledge runs.</summary>
    public long ExtendedAtMs { get; set; } = startMs;

    public bool IsCancelled { get; set; }

    public Outcome Outcome { get; private set; }

    public long EndMs { get; private set; }

    /// <summary>The delay that its failure asked for.</summary>
    public long DelayMs { get; init; }

    /// <summary>Whether its process crashed before a stored record had the outcome.</summary>
    public bool IsForgotten { get; private set; }

    public void End(Outcome outcome, long nowMs)
    {
        Outcome = outcome;
        EndMs = nowMs;
    }

    public void OnCrash() => IsForgotten = story.SavedAtMs is null && (Outcome == Outcome.Acked || story.Mark.Count < number);
}
