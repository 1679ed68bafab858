using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>G8: the policy of the topic in which a gateway keeps its state, with or without a directory.</summary>
/// <remarks>
/// The state has copies of other topics' messages, so no entry opens it to a second client. The witnesses keep it
/// until the gateway has replaced it, so the retention only says how much of the replaced records stays.
/// </remarks>
internal static class GatewayState
{
    private const long UsualNeededBytesMax = 16_000_000_000;

    public static bool IsIn(Topic topic) => topic.Name.StartsWith(BuiltInTopics.Gateway, StringComparison.Ordinal);

    /// <summary>U3: returns how much a gateway may need of its topic before it has to wait.</summary>
    public static long NeededBytesMax(TopicPolicy? policy) => Math.Max(policy?.RetainBytes ?? 0, UsualNeededBytesMax);

    /// <param name="cluster">The rules.</param>
    /// <param name="topic">A topic for which <see cref="IsIn"/> holds.</param>
    /// <param name="matched">The policy that the entries give it.</param>
    public static TopicPolicy? PolicyOf(ClusterRules cluster, Topic topic, TopicPolicy? matched)
    {
#if PLANTED
        if (Planted.Is("state-open-to-all"))
        {
            return cluster.Of(new Topic("any")).Policy;
        }
#endif
        string name = topic.Name[BuiltInTopics.Gateway.Length..];
        if (cluster.Clients.ClientWithName(name) is not { } client)
        {
            // What a former client has left must not fall under a wider entry.
            return matched?.Pattern == topic.Name ? matched : null;
        }

        DirectoryTopic builtIn = BuiltInTopics.OfGateway(BuiltInTopics.Gateway, name, []);
        TopicPolicy own = matched?.Pattern == topic.Name ? matched : cluster.Policies.PolicyOf(builtIn);
        return new TopicPolicy(topic.Name, OwnerIn(own.Publishers), OwnerIn(own.Readers))
        {
            RetainBytes = own.RetainBytes ?? builtIn.RetainBytes,
            RetainAge = own.RetainAge,
            RetainHistoryAge = own.RetainHistoryAge ?? own.RetainAge ?? builtIn.RetainHistoryAge,
            UntilDone = [name],
        };

        ClientSet OwnerIn(IReadOnlySet<PublicKey> keys) => new(cluster.Clients, keys.Contains(client.Key) ? [name] : []);
    }
}
