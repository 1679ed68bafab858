using Bft.Configuration;
using Bft.Wire.Dialing;

namespace Bft.Node;

/// <summary>Reads cluster.yaml and the TLS certificate again. If they cannot be used, the witness keeps the previous ones.</summary>
internal sealed class ConfigurationReload(NodeOptions options, NodeIdentity identity, NodeLifetime lifetime, ConnectionLimiter limiter, NodeLog log)
{
    public void Run()
    {
        try
        {
            EdgePolicy edge = identity.Cluster.Edge;
            WitnessEntry self = identity.Self;
            identity.Reload(options);
            limiter.KeepOnly(PinnedChannel.PinOf(identity.Certificate));
            lifetime.EndCalls();
            string later = string.Join(", ", ((string[])
            [
                identity.Cluster.Edge == edge ? "" : "the edge section",
                options.Listen is not null || identity.Self.Address == self.Address ? "" : "this witness's address",
                identity.Self.Socket == self.Socket ? "" : "this witness's socket",
            ]).Where(change => change.Length > 0));
            string restart = later.Length == 0 ? "" : $" Restart the witness to apply the changes to: {later}.";
            log.Write($"Reloaded {options.ClusterFile} and the TLS certificate (clients: "
                + $"{identity.Cluster.Clients.Count}, topic policies: {identity.Cluster.Topics.Count}). Clients and "
                + $"peers will reconnect.{restart}");
        }
#pragma warning disable CA1031 // Whatever is wrong with the new files, the witness runs on with the old.
        catch (Exception error)
        {
            log.Write(
                $"Reload failed; keeping the previous cluster.yaml and TLS certificate: {NodeFailure.Of(error).Message}");
        }
#pragma warning restore CA1031
    }
}
