using Bft.Wire.Dialing;

namespace Bft.Client;

/// <summary>When to open a subscription again: at once after a good one, else after an exponential back-off with jitter.</summary>
/// <remarks>
/// It has the delays of <see cref="Backoff.Dialing"/> without a <see cref="Retry"/>, because the receiver's driver never waits and
/// must repeat a simulated run from its seed.
/// </remarks>
/// <param name="chance">Random: witnesses that come back are not dialled by everybody at once.</param>
internal sealed class RedialTimer(ulong chance)
{
    private ulong _chance = chance;
    private long _at = long.MinValue;
    private int _delay = Backoff.Dialing.FirstMs;

    public bool IsDue(long nowMs) => nowMs >= _at;

    /// <summary>Lets the next subscription begin at once. If that one fails, the back-off goes on where it was.</summary>
    public void Skip(long nowMs) => _at = nowMs;

    /// <summary>The subscription ended, or could not be opened.</summary>
    /// <param name="openedAtMs">Null when it never was open.</param>
    /// <param name="nowMs">Now.</param>
    public void OnEnded(long? openedAtMs, long nowMs)
    {
        if (nowMs - openedAtMs >= Backoff.GoodSessionMs)
        {
            _delay = Backoff.Dialing.FirstMs;
            _at = nowMs;
            return;
        }

        _chance = unchecked((_chance * 6364136223846793005) + 1442695040888963407);
        int jitter = (int)((_chance >> 33) % (ulong)_delay);
        _at = nowMs + (_delay / 2) + jitter;
        _delay = Math.Min(_delay * 2, Backoff.Dialing.MaxMs);
    }
}
