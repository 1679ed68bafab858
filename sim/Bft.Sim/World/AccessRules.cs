using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>
/// Who may publish and read in a run. The rules are stated twice: as policies for the product, and as plain conditions
/// for the checkers. A run without an excluded party has one policy, which admits every client everywhere.
/// </summary>
internal sealed record AccessRules
{
    /// <summary>Only the widest policy covers this topic, and it admits every client.</summary>
    public static Topic Open { get; } = new("trial");

    /// <summary>A policy of its own, which admits nobody, overrides the policy of the run's topics.</summary>
    public static Topic Closed { get; } = new("topic-closed");

    /// <summary>No policy covers this topic.</summary>
    public static Topic Unknown { get; } = new("elsewhere");

    /// <summary>The client that may neither publish nor read in the run's topics, or −1.</summary>
    public int Trespasser { get; init; } = -1;

    /// <summary>A correct publisher that may only read, or −1.</summary>
    public int ReadOnly { get; init; } = -1;

    /// <summary>A correct receiver that may only publish, or −1.</summary>
    public int WriteOnly { get; init; } = -1;

    /// <summary>A Byzantine publisher that one witness has revoked while the others still admit it.</summary>
    public (int Witness, int Publisher) Revoked { get; init; } = (-1, -1);

    /// <summary>The clients that follow the protocol and must be told that they are refused.</summary>
    public int[] Excluded => IsStrict ? [ReadOnly, WriteOnly] : [];

    private bool IsStrict => Trespasser >= 0;

    public bool MayPublish(int witness, int client, Topic topic) =>
        Admits(client, topic, client != ReadOnly && (witness, client) != Revoked);

    public bool MayRead(int client, Topic topic) => Admits(client, topic, client != WriteOnly);

    /// <summary>The same rules as one witness's cluster.yaml states them.</summary>
    /// <param name="witness">The witness.</param>
    /// <param name="clients">Every client's party and key.</param>
    public TopicPolicy[] PoliciesOf(int witness, IReadOnlyList<(int Party, PublicKey Key)> clients)
    {
        int revoked = witness == Revoked.Witness ? Revoked.Publisher : -1;
        return !IsStrict ? [new TopicPolicy("*", AllBut(), AllBut())] :
        [
            new TopicPolicy("t*", AllBut(), AllBut()),
            new TopicPolicy(Closed.Name, new SortedSet<PublicKey>(), new SortedSet<PublicKey>()),
            new TopicPolicy("topic-*", AllBut(Trespasser, ReadOnly, revoked), AllBut(Trespasser, WriteOnly)),
            new TopicPolicy("to*", AllBut(), AllBut()),
        ];

        SortedSet<PublicKey> AllBut(params int[] parties) =>
            [.. clients.Where(client => !parties.Contains(client.Party)).Select(client => client.Key)];
    }

    /// <summary>No policy of cluster.yaml decides in these topics. <see cref="Revocation"/> checks them.</summary>
    public static bool IsOfDirectory(Topic topic) => topic == ClusterDirectory.Topic || topic.Name is ['a' or 'b', '/', ..];

    private bool Admits(int client, Topic topic, bool hasRight) =>
        client >= 0
            && (!IsStrict || topic == Open || IsOfDirectory(topic)
                || (topic != Closed && topic != Unknown && client != Trespasser && hasRight));
}
