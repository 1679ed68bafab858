using Bft.Crypto;
using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>Reads the <c>organisations</c> section of cluster.yaml, and checks that no two of them overlap.</summary>
internal sealed class OrganisationsReader(StrictYaml yaml)
{
    private static readonly string[] Keys =
        ["name", "admins", "orderer", "topics", "clientsMax", "topicsMax", "weight", "messagesPerSecond", "bytesPerSecond", "retainBytes"];

    public Organisation[] Read(IList<YamlNode> items)
    {
        List<Organisation> all = [];
        foreach (YamlNode item in items)
        {
            Organisation next = Read(item);
            all.Add(WhyNotBeside(all, next) is { } problem ? throw yaml.Fault(item, problem) : next);
        }

        return [.. all];
    }

    public Organisation Read(YamlNode node)
    {
        YamlFields fields = yaml.Fields(node, Keys, "an organisation");
        string name = yaml.Text(fields.Required("name"));
        PublicKey[] admins = [.. fields.Items("admins").Select(new EntryReader(yaml).Key).Distinct()];
        PublicKey? orderer = fields["orderer"] is { } key ? new EntryReader(yaml).Key(key) : null;
        string[] topics = [.. fields.Items("topics").Select(Pattern)];
        string? problem = !DirectoryNames.IsPart(name)
            ? $"'{name}' cannot be the name of an organisation. {DirectoryNames.PartAdvice}"
            : admins.Length == 0
                ? $"{name} needs at least one key under 'admins'. Without one, none of its clients and topics count."
            : admins.Length > Organisation.AdminsMax ? $"an organisation can have at most {Organisation.AdminsMax} admins."
            : admins.Any(admin => admin == orderer) ? $"the orderer of {name} has the key of an admin. Give it its own."
            : topics.Length > Organisation.PatternsMax
                ? $"an organisation can own at most {Organisation.PatternsMax} names and prefixes."
            : null;
        return problem is not null ? throw yaml.Fault(node, problem) : new Organisation(name, admins, topics)
        {
            Orderer = orderer,
            ClientsMax = (int)(fields.Count("clientsMax", 0, Organisation.EntriesMax) ?? Organisation.EntriesByDefault),
            TopicsMax = (int)(fields.Count("topicsMax", 0, Organisation.EntriesMax) ?? Organisation.EntriesByDefault),
            Weight = (int?)fields.Count("weight", max: ClientEntry.WeightMax),
            MessagesPerSecond = fields.Count("messagesPerSecond"),
            BytesPerSecond = fields.Bytes("bytesPerSecond"),
            RetainBytes = fields.Bytes("retainBytes"),
        };
    }

    public static string? WhyNotBeside(List<Organisation> others, Organisation next) =>
        others.Count == Organisation.CountMax ? $"a cluster can have at most {Organisation.CountMax} organisations."
        : others.Exists(other => string.Equals(other.Name, next.Name, StringComparison.OrdinalIgnoreCase))
            ? $"the organisation '{next.Name}' appears twice."
        : others.Find(other => other.Admins.Intersect(next.Admins).Any()) is { } sharing
            ? $"{sharing.Name} and {next.Name} have the same admin key. Give each its own."
        : others.Find(other => other.Keys.Intersect(next.Keys).Any()) is { } lending
            ? $"{lending.Name} and {next.Name} share the key of an orderer. Give each its own."
        : others.Find(
            other => other.Topics.Any(one => next.Topics.Any(two => TopicPatterns.Overlap(one, two)))) is { } overlapping
            ? $"the topics of {overlapping.Name} and {next.Name} overlap. A topic can have only one owner."
        : null;

    private string Pattern(YamlNode node)
    {
        string pattern = yaml.Text(node);
        string? problem = TopicPatternCheck.WhySuspect(pattern)
            ?? (TopicPatterns.IsValid(pattern) ? null : "Write a topic name, or a prefix followed by *.");
        return problem is null ? pattern : throw yaml.Fault(node, $"'{pattern}' is not a valid topic pattern. {problem}");
    }
}
