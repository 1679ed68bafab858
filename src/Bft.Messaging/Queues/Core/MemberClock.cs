namespace Bft.Messaging;

/// <summary>The time as the host last told it to a member.</summary>
internal sealed class MemberClock
{
    /// <summary>A monotonic clock, for timeouts.</summary>
    public long NowMs { get; set; }

    /// <summary>Milliseconds since 1970, for delays, which must outlive the process.</summary>
    public long WallMs { get; set; }

    /// <summary>Both, for leases.</summary>
    public Moment Now => new(NowMs, WallMs);
}
