using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>Reads the entry of one witness or client, in cluster.yaml or in a file of its own.</summary>
internal sealed class EntryReader(StrictYaml yaml)
{
    /// <summary>Stands for all clients in a topic's lists.</summary>
    public const string AllClients = "*";

    /// <summary>Gets a line for each setting that is valid and has no effect.</summary>
    public ICollection<string>? Warnings { get; init; }

    public WitnessEntry Witness(YamlNode node, int index)
    {
        YamlFields fields = yaml.Fields(node, ["address", "unix", "key", "pin", "nextPin", "operator"], "a witness");
        if (index >= CommitteeSize.Max)
        {
            throw yaml.Fault(node, $"a cluster can have at most {CommitteeSize.Max} witnesses.");
        }

        return Witness(fields, index);
    }

    public WitnessEntry Follower(YamlNode node)
    {
        YamlFields fields = yaml.Fields(node, ["index", "address", "unix", "key", "pin", "nextPin", "operator"], "a follower");
        _ = fields.Required("index");
        return Witness(fields, (int)fields.Count("index", min: 0, max: CommitteeSize.Max - 1)!.Value);
    }

    public ClientEntry Client(YamlNode node)
    {
        YamlFields fields = ClientFields(node);
        YamlNode nameNode = fields.Required("name");
        string name = yaml.Text(nameNode);
        if (Topic.WhyIllegal(name) is not null)
        {
            throw yaml.Fault(nameNode, $"a client name must be at most {Topic.LengthMax} bytes long, with no control characters.");
        }

        if (name == AllClients)
        {
            throw yaml.Fault(nameNode, $"'{AllClients}' cannot be a client name, because it means all clients in 'publish' and 'read'.");
        }

        return new ClientEntry(name, Key(fields.Required("key")))
        {
            Weight = (int)(fields.Count("weight", max: ClientEntry.WeightMax) ?? 1),
            MessagesPerSecond = fields.Count("messagesPerSecond"),
            BytesPerSecond = fields.Bytes("bytesPerSecond"),
        };
    }

    /// <summary>
    /// Reads a client for the directory. Its proof begins with the organisation, because the name may be the short one.
    /// </summary>
    public DirectoryClient SignedClient(YamlNode node)
    {
        ClientEntry client = Client(node);
        YamlNode proof = ClientFields(node)["proof"] ?? throw yaml.Fault(
            node, "this entry has no 'proof'. The key's owner gets one with `bft identity NAME@ORGANISATION --out DIR --show`.");
        Span<byte> bytes = stackalloc byte[Signature.Length];
        return yaml.Text(proof).Split(':') is [var organisation, var text]
            && Convert.TryFromBase64String(text, bytes, out int length) && length == bytes.Length
            ? new DirectoryClient(DirectoryNames.FullOf(client.Name, organisation), client.Key, new Signature(bytes))
            {
                Weight = client.Weight,
                MessagesPerSecond = client.MessagesPerSecond,
                BytesPerSecond = client.BytesPerSecond,
            }
            : throw yaml.Fault(proof, "this is not a proof as `bft identity` prints it. Check that it was copied whole.");
    }

    private YamlFields ClientFields(YamlNode node) =>
        yaml.Fields(node, ["name", "key", "weight", "messagesPerSecond", "bytesPerSecond", "proof"], "a client");

    private WitnessEntry Witness(YamlFields fields, int index) =>
        new(new WitnessIndex(index), Address(fields.Required("address")), Key(fields.Required("key")), Pin(fields.Required("pin")))
        {
            Socket = fields["unix"] is { } socket ? SocketPath(socket) : null,
            NextPin = fields["nextPin"] is { } next ? Pin(next) : null,
            Operator = fields["operator"] is { } name ? OperatorName(name) : null,
        };

    private string OperatorName(YamlNode node) => Topic.WhyIllegal(yaml.Text(node).Trim()) is null
        ? yaml.Text(node).Trim()
        : throw yaml.Fault(node, $"an operator's name must have 1 to {Topic.LengthMax} bytes, and no control characters.");

    private Uri Address(YamlNode node)
    {
        Uri address = WitnessAddress.Parse(yaml.Text(node)) ?? throw yaml.Fault(
            node, $"'{yaml.Text(node)}' is not a valid address. {WitnessAddress.Advice} A Unix socket goes under 'unix'.");
        if (address.UserInfo.Length + address.Query.Length + address.Fragment.Length > 0)
        {
            Warnings?.Add(yaml.Warning(node, "only the host and the port of this address are used. Remove the rest."));
        }

        return address;
    }

    private string SocketPath(YamlNode node) =>
        WitnessEntry.WhyNoSocket(yaml.Text(node)) is { } problem ? throw yaml.Fault(node, problem) : yaml.Text(node);

    private Digest Pin(YamlNode node) => new(yaml.Hex(node, Digest.Length, "pin"));

    public PublicKey Key(YamlNode node)
    {
        PublicKey key = new(yaml.Hex(node, PublicKey.Length, "key"));
        return Ed25519.Instance.IsAcceptableKey(key)
            ? key
            : throw yaml.Fault(node, "this is not a valid Ed25519 public key. Check that it was copied correctly.");
    }
}
