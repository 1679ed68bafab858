using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Logs why one peer cannot be reached, whenever the cause changes and again every ten minutes.</summary>
internal sealed class DialFailures(int peer, ILogger log)
{
    private readonly FailureCauses _causes = new();

    public void OnFailed(string address, string reason, long nowMs)
    {
        if (_causes.IsNews(reason, nowMs))
        {
            log.PeerUnreachable(peer, address, reason);
        }
    }

    public void OnConnected() => _causes.Clear();
}
