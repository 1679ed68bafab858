using Bft.Configuration;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Reads cluster.yaml and the TLS certificate again. If they cannot be used, the witness keeps the previous ones.</summary>
internal sealed class ConfigurationReload(NodeOptions options, NodeIdentity identity, NodeLifetime lifetime, ConnectionLimiter limiter, ILogger log)
{
    private volatile bool _hasFailed;

    /// <summary>Whether the last reload failed. Any thread may read it.</summary>
    public bool HasFailed => _hasFailed;

    /// <summary>Is called after each reload, as the followers may have changed.</summary>
    public Action? Reloaded { get; init; }

    public static void LogWarnings(ClusterFile cluster, ILogger log)
    {
        foreach (string warning in cluster.Warnings)
        {
            log.ClusterFileWarning(warning);
        }
    }

    public void Run()
    {
        try
        {
            EdgePolicy edge = identity.Cluster.Edge;
            WitnessEntry self = identity.Self;
            identity.Reload(options);
            limiter.KeepOnly(identity.Certificate.Pin);
            lifetime.EndCalls();
            Reloaded?.Invoke();
            _hasFailed = false;
            LogWarnings(identity.Cluster, log);
            string later = string.Join(", ", ((string[])
            [
                identity.Cluster.Edge == edge ? "" : "the edge section",
                options.Listen is not null || identity.Self.Address == self.Address ? "" : "this witness's address",
                identity.Self.Socket == self.Socket ? "" : "this witness's socket",
            ]).Where(change => change.Length > 0));
            if (later.Length > 0)
            {
                log.RestartNeeded(later);
            }

            log.Reloaded(options.ClusterFile, identity.Cluster.Clients.Count, identity.Cluster.Topics.Count);
        }
#pragma warning disable CA1031 // Whatever is wrong with the new files, the witness runs on with the old.
        catch (Exception error)
        {
            _hasFailed = true;
            log.ReloadFailed(NodeFailure.Of(error).Message);
        }
#pragma warning restore CA1031
    }
}
