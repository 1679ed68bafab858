namespace Bft.Wire.Dialing;

/// <summary>The delays between the tries of a <see cref="Retry"/>. They double up to a limit.</summary>
internal sealed record Backoff(int FirstMs, int MaxMs, int RetriesMax = int.MaxValue)
{
    /// <summary>A session that lasted this long was a good one, and the back-off begins anew after it.</summary>
    public const int GoodSessionMs = 5_000;

    /// <summary>For a connection, which should be back as soon as the other side is.</summary>
    public static Backoff Dialing { get; } = new(FirstMs: 50, MaxMs: 2_000);

    /// <summary>For a call that a caller waits for, while too few witnesses answer.</summary>
    public static Backoff Answers { get; } = new(FirstMs: 200, MaxMs: 1_000);

    /// <summary>For work in the background, whose failures are reported.</summary>
    public static Backoff Background { get; } = new(FirstMs: 1_000, MaxMs: 2_000);

    /// <summary>Returns from half of the delay to all of it, so that many parties do not try in step.</summary>
    /// <remarks>Polly's own limit applies after its jitter, which would remove the jitter in a long outage.</remarks>
    public TimeSpan DelayAfter(int retries)
    {
        long delayMs = Math.Min(MaxMs, (long)FirstMs << Math.Min(retries, 16));
        return TimeSpan.FromMilliseconds(delayMs * (1 - (Random.Shared.NextDouble() / 2)));
    }
}
