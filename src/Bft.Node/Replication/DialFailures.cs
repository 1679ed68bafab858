using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Logs why one peer cannot be reached. Each cause is logged at once, and again every ten minutes.</summary>
/// <remarks>A faulty peer can choose the wording, so the number of lines is limited too. Not thread-safe.</remarks>
internal sealed class DialFailures(int peer, ILogger log)
{
    /// <summary>The most lines in <see cref="RepeatMs"/>.</summary>
    public const int LinesMax = 5;

    public const long RepeatMs = 600_000;

    private readonly Queue<(long AtMs, string Reason)> _logged = new(); // bound: LinesMax

    public void OnFailed(string address, string reason, long nowMs)
    {
        while (_logged.TryPeek(out (long AtMs, string Reason) oldest) && nowMs - oldest.AtMs >= RepeatMs)
        {
            _logged.Dequeue();
        }

        if (_logged.Count < LinesMax && !_logged.Any(line => line.Reason == reason))
        {
            _logged.Enqueue((nowMs, reason));
            log.PeerUnreachable(peer, address, reason);
        }
    }

    /// <summary>The next failure is a new outage, and is logged at once.</summary>
    public void OnConnected() => _logged.Clear();
}
