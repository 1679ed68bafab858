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
                identity.Cluster.Edge == edge ? "" : "what edge says",
                options.Listen is not null || identity.Self.Address == self.Address ? "" : "its own address",
                identity.Self.Socket == self.Socket ? "" : "its own socket",
            ]).Where(change => change.Length > 0));
            log.Write($"read {options.ClusterFile} and the TLS certificate again: clients: {identity.Cluster.Clients.Count}, policies: {identity.Cluster.Topics.Count}; open calls end and come back{(later.Length == 0 ? "" : $"; from the next start on: {later}")}");
        }
#pragma warning disable CA1031 // Whatever is wrong with the new files, the witness runs on with the old.
        catch (Exception error)
        {
            log.Write($"goes on with what it had: {NodeFailure.Of(error).Message}");
        }
#pragma warning restore CA1031
    }
}
