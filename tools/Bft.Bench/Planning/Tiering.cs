namespace Bft.Bench.Planning;

/// <summary>How the witnesses of a planned cluster use object storage.</summary>
/// <param name="LocalBytes">How much of its newest segments each witness keeps on its own disk.</param>
public sealed record Tiering(long LocalBytes)
{
    /// <summary>The old history that subscribers read in a month, from all witnesses together. Unit: bytes.</summary>
    public long ReadBackBytes { get; init; }

    /// <summary>Whether the scrub reads every object once a month.</summary>
    public bool IsScrubbed { get; init; } = true;

    /// <summary>The longest outage of the store that the local disk must bridge.</summary>
    public TimeSpan Outage { get; init; } = TimeSpan.FromDays(1);
}
