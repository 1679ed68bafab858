using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>
/// The contents of cluster.yaml: the witnesses, the clients, and who may publish to and read each topic.
/// </summary>
/// <remarks>
/// The name, nonce, witness keys and limits determine the cluster id, so they must be the same in every copy.
/// Addresses, pins, clients and topics are not part of the id; each witness enforces its own copy.
/// </remarks>
public sealed partial class ClusterFile
{
    /// <summary>The maximum size of the file, in bytes.</summary>
    public const int LengthMax = 1024 * 1024;

    private readonly Dictionary<PublicKey, ClientEntry> _clients;
    private readonly Dictionary<string, ClientEntry> _names;

    internal ClusterFile(Genesis genesis, string nonce, IReadOnlyList<WitnessEntry> witnesses, IReadOnlyList<ClientEntry> clients, IReadOnlyList<TopicPolicy> topics)
    {
        Genesis = genesis;
        Nonce = nonce;
        Committee = genesis.Committee;
        Witnesses = FirstWitnesses = witnesses;
        Clients = clients;
        Topics = topics;
        _clients = clients.ToDictionary(client => client.Key);
        _names = clients.DistinctBy(client => client.Name, StringComparer.Ordinal)
            .ToDictionary(client => client.Name, StringComparer.Ordinal);
    }

    /// <summary>The settings that determine the cluster id.</summary>
    public Genesis Genesis { get; }

    /// <summary>The newest known committee: its public keys and quorum size, as needed to verify receipts and evidence.</summary>
    public Committee Committee { get; private set; }

    /// <summary>The size limits for messages and batches.</summary>
    public ClusterLimits Limits => Genesis.Limits;

    /// <summary>The members of that committee, in index order. After a change, use <see cref="EntryOf(WitnessIndex)"/> to find one by index.</summary>
    public IReadOnlyList<WitnessEntry> Witnesses { get; private set; }

    /// <summary>The clients that the file lists. <see cref="AllClients"/> includes those of the directory.</summary>
    public IReadOnlyList<ClientEntry> Clients { get; }

    /// <summary>The topic policies, in file order.</summary>
    public IReadOnlyList<TopicPolicy> Topics { get; }

    /// <summary>How a witness divides its capacity between publishers.</summary>
    public SharingPolicy Sharing { get; internal init; } = new();

    /// <summary>A witness's connection limits.</summary>
    public EdgePolicy Edge { get; internal init; } = new();

    /// <summary>Settings that are valid but may not do what their author meant. Show them after every load.</summary>
    /// <value>One line each, which starts with the file's name and the line number and is safe to print.</value>
    public IReadOnlyList<string> Warnings { get; internal init; } = [];

    /// <summary>64 hexadecimal digits.</summary>
    internal string Nonce { get; }

    /// <summary>Reads and validates a cluster.yaml file, and the <see cref="ChainFileName"/> beside it if there is one.</summary>
    /// <exception cref="ClusterFileException">The file is missing, unreadable, too large or invalid.</exception>
    public static ClusterFile Load(string path)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        ClusterFile file = Parse(SettingsFile.Read(path, "Check the path, or create a cluster with `bft init --out DIR`."), path);
        string chain = ChainPathOf(path);
        return File.Exists(chain) ? file.With(CommitteeFiles.LoadChain(chain, file.Committee)) : file;
    }

    /// <summary>Returns where the chain of a cluster.yaml is, if it has one.</summary>
    internal static string ChainPathOf(string path) => Path.Combine(Path.GetDirectoryName(path) ?? "", ChainFileName);

    /// <summary>Parses and validates the text of a cluster.yaml file.</summary>
    /// <param name="text">The YAML text.</param>
    /// <param name="name">The file name to show in error messages.</param>
    /// <exception cref="ClusterFileException">The text is invalid.</exception>
    public static ClusterFile Parse(string text, string name) => new ClusterFileReader(name).Read(text);

    /// <summary>Returns the client with this public key, or null if there is none.</summary>
    public ClientEntry? ClientOf(PublicKey key) => _clients.GetValueOrDefault(key) ?? UnlistedClientOf(key);

    /// <summary>Returns whether a policy matches the topic. Nobody may use a topic without a policy.</summary>
    public bool HasPolicyFor(Topic topic) => PolicyFor(topic) is not null;

    /// <summary>Returns whether the client with this key may publish to the topic.</summary>
    public bool MayPublish(Topic topic, PublicKey key) =>
        PolicyFor(topic)?.Publishers.Contains(key) == true && WaitedFor(key, topic) is null;

    /// <summary>Returns whether the client with this key may subscribe to the topic.</summary>
    public bool MayRead(Topic topic, PublicKey key) =>
        PolicyFor(topic)?.Readers.Contains(key) == true && WaitedFor(key, topic) is null;

    /// <summary>Returns advice for a client that may not read a topic, or else may not publish to it.</summary>
    /// <remarks>The command that it names grants that right in that topic, and no more.</remarks>
    public string HowToAllow(Topic topic, PublicKey key, bool toRead) => PlainText.Escape(RightAdvice.For(this, topic, key, toRead));

    /// <summary>Returns these settings as the text of a cluster.yaml file.</summary>
    public string ToYaml() => ClusterFileWriter.Write(this);

    /// <summary>
    /// Returns the policy for a topic: an exact match, otherwise the longest matching prefix, otherwise null.
    /// </summary>
    public TopicPolicy? PolicyFor(Topic topic) =>
        GatewayState.IsIn(topic) ? GatewayState.PolicyOf(this, topic, CachedFor(topic)) : CachedFor(topic);

    private TopicPolicy? ListedFor(Topic topic) =>
        Topics.Where(policy => policy.FitOf(topic) >= 0).MaxBy(policy => policy.FitOf(topic));
}
