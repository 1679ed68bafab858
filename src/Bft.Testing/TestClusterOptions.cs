namespace Bft.Testing;

/// <summary>Who and what a <see cref="BftTestCluster"/> has.</summary>
public sealed record TestClusterOptions
{
    /// <summary>The clients' names. Each has a private inbox and reply topic, and may use every other topic.</summary>
    /// <value>The default is alice, bob and carol.</value>
    public IReadOnlyList<string> Clients { get; init; } = ["alice", "bob", "carol"];

    /// <summary>The consumer groups. Every client may be a member of each.</summary>
    /// <value>The default is one group named <c>workers</c>.</value>
    public IReadOnlyList<string> Groups { get; init; } = ["workers"];

    /// <summary>More entries for <c>topics</c> in cluster.yaml, one line each, such as <c>news: {publish: [alice], read: [bob]}</c>.</summary>
    public IReadOnlyList<string> Topics { get; init; } = [];

    /// <summary>Topics that have one order for all readers. Every client may use them, and the cluster runs their orderers.</summary>
    /// <value>The default is none. Without <see cref="Organisations"/>, the cluster gets one named <c>default</c> for them.</value>
    public IReadOnlyList<string> OrderedTopics { get; init; } = [];

    /// <summary>
    /// Organisations for the directory, such as <c>acme</c>. Its admin is the client <c>admin@acme</c>, and it owns
    /// <c>acme/*</c>. A single organisation owns all topics.
    /// </summary>
    /// <value>The default is none.</value>
    public IReadOnlyList<string> Organisations { get; init; } = [];

    /// <summary>Receives the witnesses' log lines, on several threads.</summary>
    public Action<string>? Log { get; init; }
}
