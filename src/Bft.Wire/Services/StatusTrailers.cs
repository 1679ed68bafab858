namespace Bft.Wire.Services;

/// <summary>What the end of a call says to programs, beside its text for people (docs/design/wire.md).</summary>
internal static class StatusTrailers
{
    /// <summary>The rest of a ban. Unit: milliseconds.</summary>
    public const string RetryAfter = "bft-retry-after-ms";

    /// <summary>The caller's key has so many calls, or connections, open: the most that it may.</summary>
    public const string OpenMax = "bft-open-max";

    /// <summary>The caller and the witness are in different epochs, which is about to end. The value is the witness's epoch.</summary>
    public const string OtherEpoch = "bft-epoch";
}
