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
public sealed class ClusterFile
{
    /// <summary>The maximum size of the file, in bytes.</summary>
    public const int LengthMax = 1024 * 1024;

    /// <summary>The name of the file beside cluster.yaml that holds the changes of committee, if there were any.</summary>
    public const string ChainFileName = "committee.bft";

    private ClusterRules? _rules;

    internal ClusterFile(Genesis genesis, string nonce, IReadOnlyList<WitnessEntry> witnesses, IReadOnlyList<ClientEntry> clients, IReadOnlyList<TopicPolicy> topics)
    {
        Genesis = genesis;
        Nonce = nonce;
        Committee = genesis.Committee;
        Witnesses = FirstWitnesses = witnesses;
        Clients = clients;
        Topics = topics;
        ClientsByKey = clients.ToDictionary(client => client.Key);
        ClientsByName = clients.DistinctBy(client => client.Name, StringComparer.Ordinal)
            .ToDictionary(client => client.Name, StringComparer.Ordinal);
    }

    /// <summary>The settings that determine the cluster id.</summary>
    internal Genesis Genesis { get; }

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

    /// <summary>The entries under <c>followers</c>. One that has joined the committee still gives that member's address.</summary>
    public IReadOnlyList<WitnessEntry> Followers { get; internal init; } = [];

    /// <summary>The directory as far as it is known. A file that has just been loaded knows only its organisations.</summary>
    public ClusterDirectory Directory { get; private set; } = new(Ownership.None);

    /// <summary>The clients of cluster.yaml with its admins and orderers, and the clients of the directory.</summary>
    public IEnumerable<ClientEntry> AllClients => Rules.Clients.All;

    /// <summary>What the file, the committee and the directory say together. Every question here is passed on to it.</summary>
    internal ClusterRules Rules => _rules ??= new ClusterRules(this, Committee, Directory);

    internal IReadOnlyDictionary<PublicKey, ClientEntry> ClientsByKey { get; }

    internal IReadOnlyDictionary<string, ClientEntry> ClientsByName { get; }

    /// <summary>The entries under <c>witnesses</c>, which are the committee of epoch 0.</summary>
    internal IReadOnlyList<WitnessEntry> FirstWitnesses { get; }

    /// <summary>The <c>organisations</c> of the file itself. Those of <see cref="Directory"/> may be older or newer.</summary>
    internal Ownership Ownership { get; private set; } = Ownership.None;

    /// <summary>The names under <c>blocked</c>.</summary>
    internal IReadOnlyList<string> Blocked { get; init; } = [];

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
    public ClientEntry? ClientOf(PublicKey key) => Rules.Clients.ClientOf(key);

    /// <summary>Returns whether a policy matches the topic. Nobody may use a topic without a policy.</summary>
    public bool HasPolicyFor(Topic topic) => RulesOf(topic).Policy is not null;

    /// <summary>Returns whether the client with this key may publish to the topic.</summary>
    public bool MayPublish(Topic topic, PublicKey key) => RulesOf(topic).MayPublish(key);

    /// <summary>Returns whether the client with this key may subscribe to the topic.</summary>
    public bool MayRead(Topic topic, PublicKey key) => RulesOf(topic).MayRead(key);

    /// <summary>Returns advice for a client that may not read a topic, or else may not publish to it.</summary>
    /// <remarks>The command that it names grants that right in that topic, and no more.</remarks>
    public string HowToAllow(Topic topic, PublicKey key, bool toRead) => PlainText.Escape(RightAdvice.For(RulesOf(topic), key, toRead));

    /// <summary>Returns these settings as the text of a cluster.yaml file.</summary>
    public string ToYaml() => ClusterFileWriter.Write(this);

    /// <summary>
    /// Returns the policy for a topic: an exact match, otherwise the longest matching prefix, otherwise null.
    /// </summary>
    public TopicPolicy? PolicyFor(Topic topic) => RulesOf(topic).Policy;

    /// <summary>Returns the promise of an append-only topic, or null for any other topic.</summary>
    public AppendOnlyPromise? PromiseOf(Topic topic) => RulesOf(topic).ConfirmedPromise;

    /// <summary>Returns the id of a topic's order, or null if the topic is not ordered.</summary>
    public Digest? OrderOf(Topic topic) => RulesOf(topic).Order?.OrderId;

    /// <summary>Returns the name of the client that has or had this key, or null if there is none.</summary>
    public string? NameOf(PublicKey key) => Rules.Clients.NameOf(key);

    /// <summary>Returns the client with a name, or null if there is none.</summary>
    /// <param name="name">A name from cluster.yaml, a full name, or a short name within the asker's organisation.</param>
    /// <param name="asker">The key of the client that asks.</param>
    public ClientEntry? ClientNamed(string name, PublicKey asker) => Rules.Clients.ClientNamed(name, asker);

    /// <summary>Returns the full name of a group in the asker's organisation. Any other name is returned as it is.</summary>
    public string GroupNamed(string name, PublicKey asker) => Rules.Clients.GroupNamed(name, asker);

    /// <summary>Returns where to reach a member, a follower or a former member, or null if the index is unknown.</summary>
    /// <remarks>
    /// The address, pins and socket come from the witness's entry in cluster.yaml, whatever key it has by now. Only a
    /// witness without an entry is reached as the last change that names it says.
    /// </remarks>
    public WitnessEntry? EntryOf(WitnessIndex witness) => Rules.Witnesses.EntryOf(witness);

    /// <summary>Returns the index and standing of the witness with this key, or null if the key is retired or unknown.</summary>
    public (WitnessIndex Index, WitnessStanding Standing)? WitnessOf(PublicKey key) => Rules.Witnesses.WitnessOf(key);

    /// <summary>Returns the standing of the witness with this index, or null if it has none.</summary>
    public WitnessStanding? StandingOf(WitnessIndex witness) => Rules.Witnesses.StandingOf(witness);

    /// <summary>Returns these settings with a later committee of the same cluster.</summary>
    /// <exception cref="ArgumentException">The committee belongs to another cluster.</exception>
    public ClusterFile With(Committee committee)
    {
        ArgumentNullException.ThrowIfNull(committee);
        if (committee.Cluster != Committee.Cluster)
        {
            throw new ArgumentException("The committee belongs to another cluster.", nameof(committee));
        }

        ClusterFile later = Copy();
        later.Committee = committee;
        later.Witnesses = [.. committee.Members.Select(member => later.EntryOf(member)!)];
        return later;
    }

    internal ClusterFile With(ClusterDirectory directory)
    {
        ClusterFile later = Copy();
        later.Directory = directory;
        return later;
    }

    internal ClusterFile WithOrganisations(IReadOnlyList<Organisation> organisations)
    {
        ClusterFile later = With(new ClusterDirectory(new Ownership(organisations)));
        later.Ownership = later.Directory.Ownership;
        return later;
    }

    /// <inheritdoc cref="KnownClients.LabelOf"/>
    internal string LabelOf(PublicKey key) => Rules.Clients.LabelOf(key);

    internal TopicRules RulesOf(Topic topic) => Rules.Of(topic);

    private ClusterFile Copy()
    {
        ClusterFile copy = (ClusterFile)MemberwiseClone();
        copy._rules = null;
        return copy;
    }
}
