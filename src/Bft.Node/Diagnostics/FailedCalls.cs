using Bft.Crypto;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Tells the log of calls that failed by their caller's fault: the operator is who hears when an owner asks, and who can add a key. Thread-safe.</summary>
/// <remarks>Callers choose how often they fail, and partly how: so a line comes once in a while, and few lines in all, of which one party, or all strangers together, have a part.</remarks>
internal sealed class FailedCalls(ILogger log)
{
    /// <summary>Most lines in <see cref="MemoryMs"/>.</summary>
    public const int LinesMax = 20;

    /// <summary>The same for callers that proved no key, so that they cannot hide what clients do wrong.</summary>
    public const int UnauthenticatedLinesMax = LinesMax / 2;

    /// <summary>The same for one key or address.</summary>
    public const int LinesPerPartyMax = 5;

    /// <summary>Ten minutes.</summary>
    public const long MemoryMs = 600_000;

    private const int ReasonLengthMax = 512;

    private readonly Lock _lock = new();
    private readonly Queue<Told> _told = new(); // bound: LinesMax

    /// <param name="key">That was proven on the call; null when none was.</param>
    /// <param name="address">Where it came from.</param>
    /// <param name="why">One line: as it travels, where control characters are escaped.</param>
    /// <param name="nowMs">A clock that only rises.</param>
    public void Tell(PublicKey? key, NetworkPart address, string why, long nowMs)
    {
        string party = key?.ToString() ?? address.ToString();
        string reason = why.Length <= ReasonLengthMax ? why : why[..ReasonLengthMax];
        lock (_lock)
        {
            while (_told.TryPeek(out Told oldest) && nowMs - oldest.AtMs >= MemoryMs)
            {
                _told.Dequeue();
            }

            if (_told.Count >= (key is null ? UnauthenticatedLinesMax : LinesMax)
                || _told.Count(told => told.Party == party) >= LinesPerPartyMax
                || _told.Any(told => told.Party == party && told.Reason == reason))
            {
                return;
            }

            _told.Enqueue(new Told(nowMs, party, reason));
        }

        log.CallFailed(party, reason);
    }

    private readonly record struct Told(long AtMs, string Party, string Reason);
}
