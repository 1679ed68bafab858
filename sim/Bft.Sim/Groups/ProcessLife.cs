namespace Bft.Sim.Groups;

/// <summary>What the checkers know about one process of a group.</summary>
internal sealed class ProcessLife(JobTopic topic, long startedAtMs)
{
    public JobTopic Topic => topic;

    public long StartedAtMs => startedAtMs;

    /// <summary>Whether it was started with other subjects than its group is meant to take.</summary>
    public bool HasTypo { get; init; }

    /// <summary>Whether the operator had allowed gaps when it was started.</summary>
    public bool AllowsGaps { get; init; }

    public required ulong Run { get; init; }

    public List<HandlerCall> Calls { get; } = [];

    /// <summary>Whether it was ever frozen, cut off or deaf.</summary>
    public bool WasStalled { get; set; }

    public long? StoppedAtMs { get; set; }

    public long? EndedAtMs { get; set; }

    public bool HasCrashed { get; set; }

    /// <summary>Since when it has had a free handler and has begun no job.</summary>
    public long? IdleSinceMs { get; set; }
}
