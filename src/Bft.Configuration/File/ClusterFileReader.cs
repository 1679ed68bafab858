using Bft.Protocol;
using Bft.Protocol.Membership;
using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>Reads the sections of cluster.yaml, and checks that they agree with each other.</summary>
internal sealed class ClusterFileReader(string file)
{
    private static readonly string[] RootKeys =
        ["cluster", "nonce", "limits", "witnesses", "followers", "clients", "topics", "sharing", "edge", "organisations",
            "blocked"];
    private static readonly string[] LimitKeys = ["batchBytesMax", "messageBytesMax", "messageCountMax", "tableBytesMax", "windowSlots", "windowBytes"];

    private readonly StrictYaml _yaml = new(file);
    private readonly List<string> _warnings = []; // bound: the file's length

    public ClusterFile Read(string text)
    {
        try
        {
            return Read(_yaml.Root(text) as YamlMappingNode ?? throw new ClusterFileException(
                file, 0, "the file is empty or is not a YAML mapping. `bft init` creates a valid one."));
        }
        catch (ClusterFileException error) when (SettingsFile.HasPrivateKey(text))
        {
            // The first message might quote the key.
            throw new ClusterFileException(
                file, error.Line, "the file is invalid and contains a private key. cluster.yaml must have public keys only.");
        }
    }

    private ClusterFile Read(YamlMappingNode root)
    {
        if (StrictYaml.HasKey(root, "pin") && !StrictYaml.HasKey(root, "witnesses"))
        {
            throw _yaml.Fault(root, "this is one witness's entry, not a cluster.yaml. `bft init --from` assembles a cluster.yaml.");
        }

        YamlFields fields = _yaml.Fields(root, RootKeys, "cluster.yaml");
        string name = _yaml.Text(fields.Required("cluster"));
        byte[] nonce = _yaml.Hex(fields.Required("nonce"), Genesis.NonceLength, "nonce");
        ClusterLimits limits = fields["limits"] is { } limitsNode ? Limits(limitsNode) : ClusterLimits.Default;
        WitnessEntry[] witnesses = Witnesses(fields.Required("witnesses"));
        WitnessEntry[] followers = fields["followers"] is { } followersNode ? Followers(followersNode, witnesses) : [];
        ClientEntry[] clients = fields["clients"] is { } clientsNode ? Clients(clientsNode) : [];
        SharingPolicy sharing = fields["sharing"] is { } sharingNode ? Sharing(sharingNode) : new();
        EdgePolicy edge = fields["edge"] is { } edgeNode ? Edge(edgeNode) : new();
        Organisation[] organisations = new OrganisationsReader(_yaml).Read(fields.Items("organisations"));
        bool IsOfDirectory(string client) =>
            Array.Exists(organisations, one => one.Name == DirectoryNames.OrganisationOf(client));
        if (fields.Items("blocked").FirstOrDefault(item => !IsOfDirectory(_yaml.Text(item))) is { } stray)
        {
            throw _yaml.Fault(stray,
                "'blocked' takes the full names of clients of the organisations, such as alice@acme or \"*@acme\".");
        }

        TopicsReader topicsReader = new(_yaml, clients) { IsOfDirectory = IsOfDirectory };
        TopicPolicy[] topics = fields["topics"] is { } topicsNode ? topicsReader.Read(topicsNode) : [];
        try
        {
            Genesis genesis = new(name, nonce, witnesses.Select(witness => witness.Key), limits);
            ClusterFile read = new(genesis, Convert.ToHexStringLower(nonce), witnesses, clients, topics)
            {
                Followers = followers,
                Sharing = sharing,
                Edge = edge,
                Blocked = fields.Texts("blocked"),
                Warnings = [.. _warnings, .. topicsReader.Warnings],
            };
            return (followers.Length == 0 ? read : read.With(read.Committee)).WithOrganisations(organisations);
        }
        catch (ArgumentException error)
        {
            throw _yaml.Fault(root, error.Message.Split(" (Parameter", 2)[0]);
        }
    }

    private WitnessEntry[] Witnesses(YamlNode node)
    {
        WitnessEntry[] witnesses = [.. _yaml.Sequence(node, "witnesses").Select(new EntryReader(_yaml) { Warnings = _warnings }.Witness)];
        RequireDistinct(witnesses.Select(witness => witness.Key.ToString()), node, "witness key");
        RequireDistinct(witnesses.Select(witness => witness.Address.Authority), node, "witness address");
        RequireDistinct(witnesses.Select(witness => witness.Socket).OfType<string>(), node, "Unix socket");
        return witnesses;
    }

    private WitnessEntry[] Followers(YamlNode node, WitnessEntry[] witnesses)
    {
        WitnessEntry[] followers = [.. _yaml.Sequence(node, "followers").Select(new EntryReader(_yaml) { Warnings = _warnings }.Follower)];
        RequireDistinct(followers.Select(follower => follower.Index.ToString()), node, "follower index");
        RequireDistinct(witnesses.Concat(followers).Select(witness => witness.Key.ToString()), node, "witness key");
        RequireDistinct(followers.Select(follower => follower.Address.Authority), node, "follower address");
        return followers;
    }

    private ClientEntry[] Clients(YamlNode node)
    {
        ClientEntry[] clients = [.. _yaml.Sequence(node, "clients").Select(new EntryReader(_yaml).Client)];
        RequireDistinct(clients.Select(client => client.Name), node, "client name");
        RequireDistinct(clients.Select(client => client.Key.ToString()), node, "client key");
        return clients;
    }

    private SharingPolicy Sharing(YamlNode node)
    {
        YamlFields fields = _yaml.Fields(node, ["by", "messagesPerSecond", "bytesPerSecond"], "sharing");
        return new SharingPolicy
        {
            By = fields["by"] is not { } by ? ShareBy.Bytes : _yaml.Text(by).ToUpperInvariant() switch
            {
                "BYTES" => ShareBy.Bytes,
                "MESSAGES" => ShareBy.Messages,
                _ => throw _yaml.Fault(by, $"'by' must be bytes or messages, not '{_yaml.Text(by)}'."),
            },
            MessagesPerSecond = fields.Count("messagesPerSecond"),
            BytesPerSecond = fields.Bytes("bytesPerSecond"),
        };
    }

    private EdgePolicy Edge(YamlNode node)
    {
        YamlFields fields = _yaml.Fields(
            node, ["connectionsMax", "connectionsPerAddressMax", "strangersMax", "perKeyMax", "unreadBytesMax"], "edge");
        int? connections = (int?)fields.Count("connectionsMax", EdgePolicy.ConnectionsMin, EdgePolicy.ConnectionsMost);
        long most = connections ?? EdgePolicy.ConnectionsByDefault;
        return new EdgePolicy
        {
            ConnectionsMax = connections,
            ConnectionsPerAddressMax = (int?)fields.Count("connectionsPerAddressMax", max: most),
            StrangersMax = (int?)fields.Count("strangersMax", max: most),
            PerKeyMax = (int?)fields.Count("perKeyMax", 2, 16_384),
            UnreadBytesMax = fields.Bytes("unreadBytesMax", EdgePolicy.UnreadBytesMin),
        };
    }

    private ClusterLimits Limits(YamlNode node)
    {
        YamlFields fields = _yaml.Fields(node, LimitKeys, "limits");
        ClusterLimits defaults = ClusterLimits.Default;
        ClusterLimits limits = new()
        {
            BatchBytesMax = Narrow(fields.Bytes("batchBytesMax", min: 0)) ?? defaults.BatchBytesMax,
            MessageBytesMax = Narrow(fields.Bytes("messageBytesMax", min: 0)) ?? defaults.MessageBytesMax,
            MessageCountMax = Narrow(fields.Count("messageCountMax", min: 0)) ?? defaults.MessageCountMax,
            TableBytesMax = Narrow(fields.Bytes("tableBytesMax", min: 0)) ?? defaults.TableBytesMax,
            WindowSlots = Narrow(fields.Count("windowSlots", min: 0)) ?? defaults.WindowSlots,
            WindowBytes = Narrow(fields.Bytes("windowBytes", min: 0)) ?? defaults.WindowBytes,
        };
        return limits.WhyIllegal() is { } reason ? throw _yaml.Fault(node, reason) : limits;

        // No limit may be as large as int.MaxValue, so WhyIllegal refuses such a value and names the real range.
        static int? Narrow(long? value) => value is { } number ? int.CreateSaturating(number) : null;
    }

    private void RequireDistinct(IEnumerable<string> values, YamlNode node, string what)
    {
        HashSet<string> seen = new(StringComparer.Ordinal);
        foreach (string value in values)
        {
            if (!seen.Add(value))
            {
                throw _yaml.Fault(node, $"the {what} '{value}' appears twice.");
            }
        }
    }
}
