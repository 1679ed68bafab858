using Bft.Protocol.Verification;
using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>
/// The entries of one organisation as a YAML file, which <c>bft directory show</c> prints and <c>apply</c> reads.
/// </summary>
public sealed class DirectoryFile
{
    private const int LengthMax = 64 * 1024 * 1024;

    private DirectoryFile(string? organisation, IReadOnlyList<DirectoryEntry> entries) =>
        (Organisation, Entries) = (organisation, entries);

    /// <summary>The organisation that the file names, if it names one.</summary>
    public string? Organisation { get; }

    /// <summary>The entries, with the clients before the topics and groups.</summary>
    public IReadOnlyList<DirectoryEntry> Entries { get; }

    /// <summary>The consumers of each topic's entry, as the file names them.</summary>
    internal Dictionary<string, IReadOnlyList<string>> Consumers { get; private init; } = [];

    /// <summary>O1: the orders, which apply only where the directory has lost them.</summary>
    internal IReadOnlyList<TopicOrder> Orders { get; private init; } = [];

    /// <summary>O11: the owners that the organisation's orderers work for, or refuse.</summary>
    internal IReadOnlyList<(string Owner, bool IsAccepted)> OrdersFor { get; private init; } = [];

    /// <summary>Reads a file.</summary>
    /// <exception cref="ClusterFileException">The file is missing, unreadable or invalid.</exception>
    public static DirectoryFile Load(string path)
    {
        const string IfMissing = "Check the path. `bft directory show` prints such a file.";
        return Parse(SettingsFile.Read(path, IfMissing, LengthMax, text => DirectoryFileLimits.Check(text, path)), path);
    }

    /// <summary>Reads the text of a file. The name appears in error messages.</summary>
    /// <exception cref="ClusterFileException">The text is invalid.</exception>
    public static DirectoryFile Parse(string text, string name)
    {
        if (SettingsFile.HasPrivateKey(text))
        {
            throw new ClusterFileException(name, 0, "the file contains a private key, but only public entries belong here.");
        }

        StrictYaml yaml = new(name);
        YamlNode root = yaml.Root(text) as YamlMappingNode
            ?? throw new ClusterFileException(
                name, 0, "the file is empty or is not a YAML mapping. `bft directory show` prints a valid one.");
        YamlFields fields = yaml.Fields(
            root, ["organisation", "clients", "topics", "groups", "orders", "ordersFor", "retiredKeys"], "a directory file");
        EntryReader clients = new(yaml);
        TopicPolicy[] topics = fields["topics"] is { } node
            ? new TopicsReader(yaml, []) { IsOfDirectory = _ => true, AllowsConsumers = true }.Read(node)
            : [];
        DirectoryEntry[] entries =
        [
            .. fields.Items("clients").Select(clients.SignedClient),
            .. fields.Items("retiredKeys").Select(clients.SignedClient)
            .Select(old => new RetiredKey(old.Name, old.Key, old.Proof)),
            .. topics.Select(topic => new DirectoryTopic(topic.Pattern, topic.PublisherNames!, topic.ReaderNames!)
            {
                RetainBytes = topic.RetainBytes,
                RetainAge = topic.RetainAge,
                RetainHistoryAge = topic.RetainHistoryAge,
            }),
            .. (fields["groups"] is { } groups ? yaml.Pairs(groups, "groups") : [])
            .Select(pair => Group(yaml, pair.Key, pair.Value)),
        ];
        return entries.CountBy(entry => entry.Id).FirstOrDefault(count => count.Value > 1).Key.Name is { } repeated
            ? throw yaml.Fault(root, $"the name '{repeated}' appears twice.")
            : new DirectoryFile(fields["organisation"] is { } own ? yaml.Text(own) : null, entries)
            {
                Consumers = topics.ToDictionary(topic => topic.Pattern, topic => topic.UntilDone, StringComparer.Ordinal),
                Orders = [.. (fields["orders"] is { } orders ? yaml.Pairs(orders, "orders") : []).Select(pair => Order(yaml, pair.Key, pair.Value))],
                OrdersFor = [.. (fields["ordersFor"] is { } owners ? yaml.Pairs(owners, "ordersFor") : [])
                    .Select(pair => (yaml.Text(pair.Key), IsAccepted(yaml, pair.Value)))],
            };
    }

    private static bool IsAccepted(StrictYaml yaml, YamlNode value) => yaml.Text(value) switch
    {
        "accept" => true,
        "refuse" => false,
        _ => throw yaml.Fault(value, "an owner under ordersFor takes accept or refuse."),
    };

    private static TopicOrder Order(StrictYaml yaml, YamlNode name, YamlNode value)
    {
        string text = yaml.Text(value);
        byte[] bytes = new byte[text.Length];
        StatementReader reader = new(bytes.AsSpan(0, Convert.TryFromBase64String(text, bytes, out int length) ? length : 0));
        return DirectoryCodec.ReadRecord(ref reader).Entry is TopicOrder order && reader.IsComplete && order.Name == yaml.Text(name)
            ? order
            : throw yaml.Fault(
                value, $"this is not the order of '{yaml.Text(name)}' as `bft directory show` prints it. `bft topic edit --ordered` begins a new one.");
    }

    private static DirectoryGroup Group(StrictYaml yaml, YamlNode name, YamlNode value)
    {
        YamlFields fields = yaml.Fields(value, ["members", "read"], $"group '{yaml.Text(name)}'");
        return new DirectoryGroup(yaml.Text(name), fields.Texts("members")) { Readers = fields.Texts("read") };
    }
}
