using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Checks whether a key's own topic can keep a gateway's state.</summary>
internal static class StateTopicRules
{
    /// <summary>Returns sentences that say why it cannot, or null if it can.</summary>
    public static string? WhyUnusable(BftClient client, Limits limits)
    {
        ClusterFile cluster = client.Cluster;
        string? name = cluster.NameOf(client.Identity);
        if (name is null || Topic.WhyIllegal(BuiltInTopics.GatewayStatus + name) is not null)
        {
            return "A gateway needs a key with a name that can be part of a topic's. List the key under clients in cluster.yaml.";
        }

        Topic topic = StateTopic.TopicOf(client, BuiltInTopics.Gateway);
        if (!cluster.MayPublish(topic, client.Identity) || !cluster.MayRead(topic, client.Identity))
        {
            return $"A gateway keeps its state in the topic '{topic}', but that topic's entry does not let this key "
                + $"publish and read. Add {name} to both of its lists.";
        }

        long gigabytes = (StateTopic.TopicBytesPerStateByte * limits.StateBytes / 1_000_000_000) + 1;
        return limits.StateBytes <= StateTopic.BytesMaxOf(cluster.PolicyFor(topic))
            ? null
            : FormattableString.Invariant(
                $"These limits need more room in the topic '{topic}'. Give it a retention of {gigabytes}GB, or lower them.");
    }
}
