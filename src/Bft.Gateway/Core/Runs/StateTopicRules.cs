using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Checks whether a key's own topic can keep a gateway's state.</summary>
internal static class StateTopicRules
{
    /// <summary>Returns sentences that say why it cannot, or null if it can.</summary>
    /// <param name="client">Has the key.</param>
    /// <param name="feature">What needs the topic, as the subject of a sentence.</param>
    public static string? WhyUnusable(BftClient client, string feature)
    {
        ClusterFile cluster = client.Cluster;
        string? name = cluster.NameOf(client.Identity);
        if (name is null || Topic.WhyIllegal(BuiltInTopics.GatewayStatus + name) is not null)
        {
            return $"{feature} needs a key with a name that can be part of a topic's. List the key under clients in cluster.yaml.";
        }

        Topic topic = StateTopic.TopicOf(client, BuiltInTopics.Gateway);
        return cluster.MayPublish(topic, client.Identity) && cluster.MayRead(topic, client.Identity) ? null
            : $"{feature} keeps its state in the topic '{topic}', which this key may not publish in and read. "
            + (cluster.Directory.IsUsed
                ? $"An entry overrules its usual rights; `bft topic show {topic}` prints that."
                : $"Add these lines under topics in every cluster.yaml:\n"
                + $"  \"{topic}\": {{publish: [\"{name}\"], read: [\"{name}\"], retainBytes: 256MB}}\n"
                + $"  \"{BuiltInTopics.GatewayStatus}{name}\": {{publish: [\"{name}\"], read: [\"*\"], retainBytes: 4MB}}");
    }

    /// <summary>Returns the end of a sentence that says how the state could be lost, or null.</summary>
    public static string? WhyAtRisk(TopicPolicy policy) =>
        policy.RetainAge is not null ? "retainAge deletes it if the gateway is stopped for that long"
        : policy.RetainBytes is null ? "it grows for ever without retainBytes"
        : policy.Publishers.Count > 1 ? "other keys may fill it, so that retention deletes the state"
        : null;
}
