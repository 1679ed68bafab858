namespace Bft.Client;

/// <summary>
/// Limits how many sessions the whole process opens with one witness at a time. A thousand simultaneous handshakes
/// would all time out and start again.
/// </summary>
internal static class DialPermits
{
    /// <summary>A witness lets a connection open 32 at once. The rest is for questions, and for calls that were just cancelled.</summary>
    public const int AtOnceMax = 24;

    private static readonly ProcessPermits<Uri> Permits = new(AtOnceMax);

    /// <summary>
    /// Waits for a permit, which is held for one connection attempt. Attempts time out and each witness has its own
    /// permits, so a dead witness does not block anybody for long.
    /// </summary>
    public static Task<Permit> TakeAsync(Uri witness, CancellationToken cancellationToken) => Permits.TakeAsync(witness, cancellationToken);
}
