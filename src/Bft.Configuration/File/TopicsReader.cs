using Bft.Crypto;
using Bft.Protocol.Model;
using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>Reads the <c>topics</c> section of cluster.yaml, and collects warnings about it.</summary>
internal sealed class TopicsReader(StrictYaml yaml, ClientEntry[] clients)
{
    private static readonly string[] Keys = ["publish", "read", "retainBytes", "retainAge", "retainHistoryAge"];

    /// <summary>Tells whether a name that is not under <c>clients</c> may stand for clients of the directory.</summary>
    public Predicate<string> IsOfDirectory { get; init; } = _ => false;

    /// <summary>Only the directory can name consumers.</summary>
    public bool AllowsConsumers { get; init; }

    /// <summary>All warnings, in file order.</summary>
    public List<string> Warnings { get; } = [];

    public TopicPolicy[] Read(YamlNode node) => [.. yaml.Pairs(node, "topics").Select(pair => Policy(pair.Key, pair.Value))];

    private TopicPolicy Policy(YamlNode key, YamlNode value)
    {
        string pattern = Pattern(key);
        YamlFields fields = yaml.Fields(value, AllowsConsumers ? [.. Keys, "untilDone"] : Keys, $"topic '{pattern}'");
        TopicPolicy policy = new(pattern, Parties(fields, "publish"), Parties(fields, "read"))
        {
            PublisherNames = fields.Texts("publish"),
            ReaderNames = fields.Texts("read"),
            UntilDone = AllowsConsumers ? fields.Texts("untilDone") : [],
        };
        return WithRetention(policy, fields);
    }

    private string Pattern(YamlNode node)
    {
        string pattern = yaml.Text(node);
        string plain = pattern.EndsWith('*') ? pattern[..^1] : pattern;
        string? suspicion = TopicPatternCheck.WhySuspect(pattern);
        if ((plain.Length > 0 && Topic.WhyIllegal(plain) is not null) || plain.Contains('*', StringComparison.Ordinal))
        {
            throw yaml.Fault(
                node, $"'{pattern}' is not a valid topic pattern. {suspicion ?? "Write a topic name, or a prefix followed by *."}");
        }

        if (suspicion is not null)
        {
            throw yaml.Fault(
                node,
                $"the topic pattern '{pattern}' probably misses the topics that you mean, so a wider entry would apply to "
                + $"them. {suspicion} If a topic really has this name, write a prefix of it and a *.");
        }

        return pattern;
    }

    private TopicPolicy WithRetention(TopicPolicy topic, YamlFields fields)
    {
        topic = topic with
        {
            RetainBytes = UnlessZero(fields.Bytes("retainBytes", min: 0), "retainBytes"),
            RetainAge = UnlessZero(fields.Duration("retainAge"), "retainAge"),
            RetainHistoryAge = UnlessZero(fields.Duration("retainHistoryAge"), "retainHistoryAge"),
        };
        if (topic.RetainHistoryAge < topic.RetainAge)
        {
            throw yaml.Fault(fields.Required("retainHistoryAge"), "retainHistoryAge must be at least retainAge.");
        }

        if (topic is not { RetainHistoryAge: not null, RetainAge: null, RetainBytes: null })
        {
            return topic;
        }

        // With limits of 0, nothing is deleted. Earlier versions accepted such a file, so it is not an error.
        const string Needless = "retainHistoryAge applies only after messages are deleted.";
        YamlNode historyAge = fields.Required("retainHistoryAge");
        if ((fields["retainAge"] ?? fields["retainBytes"]) is null)
        {
            throw yaml.Fault(historyAge, $"{Needless} Add retainAge or retainBytes.");
        }

        Warnings.Add(yaml.Warning(historyAge, $"{Needless} It has no effect in topic '{topic.Pattern}', which keeps them all."));
        return topic with { RetainHistoryAge = null };

        T? UnlessZero<T>(T? limit, string key)
            where T : struct, IEquatable<T>
        {
            if (limit is not { } value || !value.Equals(default))
            {
                return limit;
            }

            Warnings.Add(yaml.Warning(
                fields.Required(key),
                $"{key} of topic '{topic.Pattern}' is 0, which means no limit. Remove the line, or write a limit above 0."));
            return null;
        }
    }

    /// <summary>Reads a list of client names, in which <c>"*"</c> stands for all clients.</summary>
    private SortedSet<PublicKey> Parties(YamlFields fields, string key)
    {
        SortedSet<PublicKey> keys = [];
        foreach (YamlNode item in fields[key] is { } node ? yaml.Sequence(node, key) : [])
        {
            string name = yaml.Text(item);
            ClientEntry[] named = name == EntryReader.AllClients
                ? clients
                : Named(name, StringComparison.Ordinal) is { } listed ? [listed]
                : IsOfDirectory(name) ? []
                : throw yaml.Fault(item, $"unknown client '{name}'. {Advice(name)}");
            keys.UnionWith(named.Select(client => client.Key));
        }

        return keys;
    }

    // Two clients may differ in letter case alone, so access is never granted by a guess.
    private string Advice(string name) =>
        Named(name, StringComparison.OrdinalIgnoreCase) is { } similar ? $"Names are case-sensitive. Did you mean '{similar.Name}'?"
        : TopicPatternCheck.HasQuotes(name) ? "Its quotation marks count as part of the name. Write straight quotes (\")."
        : "Add it under 'clients', or remove it from this list.";

    private ClientEntry? Named(string name, StringComparison comparison) =>
        Array.Find(clients, client => string.Equals(client.Name, name, comparison));
}
