using System.Text.Json;
using System.Text.RegularExpressions;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>One policy or operator policy of RabbitMQ.</summary>
internal sealed class RabbitPolicy
{
    public const string Exchange = "exchange";
    public const string Classic = "classic";
    public const string Quorum = "quorum";

    private const string Unused = "It applies to no queue or exchange of the import.";

    private static readonly string[] OfStreams = ["max-age", "stream-max-segment-size-bytes", "initial-cluster-size"];

    /// <summary>RabbitMQ passes over a whole policy if it has a key that the queue's type does not support.</summary>
    private static readonly string[] NotForClassic =
        [.. OfStreams, "delivery-limit", "dead-letter-strategy", "max-in-memory-length", "max-in-memory-bytes", "target-group-size"];

    private static readonly string[] NotForQuorum =
    [
        .. OfStreams, "max-priority", "queue-mode", "queue-master-locator",
        "ha-mode", "ha-params", "ha-sync-mode", "ha-promote-on-shutdown", "ha-promote-on-failure",
    ];

    /// <summary>These tune how RabbitMQ stores and replicates, and no message is lost without them.</summary>
    /// <remarks>That holds for dead-letter-strategy only with its default, so <see cref="OnApplied"/> checks the value.</remarks>
    private static readonly string[] WithoutEffect =
    [
        .. NotForClassic.Concat(NotForQuorum).Where(key => key != "delivery-limit"),
        "consumer-timeout", "ha-sync-batch-size", "queue-leader-locator", "queue-version", "stream-filter-size-bytes",
    ];

    private readonly Regex? _pattern;
    private readonly string _applyTo;

    /// <param name="entry">Has its name and its virtual host.</param>
    /// <param name="fields">Has the rest. That is the entry itself, or the value of a parameter.</param>
    /// <param name="isOperators">Whether it is an operator policy.</param>
    public RabbitPolicy(JsonElement entry, JsonElement fields, bool isOperators)
    {
        IsOperators = isOperators;
        Settings = fields.Table("definition");
        Priority = fields.Field("priority") is not { } priority ? 0
            : priority.ValueKind == JsonValueKind.Number ? priority.GetDouble()
            : throw new JsonException("'priority' must be a number.");
        _applyTo = fields.OptionalText("apply-to") ?? "all";
        if (_applyTo is not ("all" or "exchanges" or "queues" or "classic_queues" or "quorum_queues" or "streams" or "qos0_queues"))
        {
            throw new JsonException($"'apply-to' cannot be '{_applyTo}'.");
        }

        _pattern = Compile(fields.Field("pattern") is { ValueKind: JsonValueKind.String } pattern
            ? pattern.GetString()!
            : throw new JsonException("It needs a text in 'pattern'."));
        Entry = new Definition(isOperators ? "operator policy" : "policy", entry.Vhost(), entry.Text("name"))
        {
            Obstacle = Unused,
            Veto = _pattern is null ? "Its pattern is no regular expression of .NET. Write it more simply in the file." : null,
            Ignored = [.. Keys.Intersect(WithoutEffect, StringComparer.Ordinal)],
        };
    }

    public Definition Entry { get; }

    public bool IsOperators { get; }

    public double Priority { get; }

    public FieldTable Settings { get; }

    private IEnumerable<string> Keys => Settings.Entries.Select(setting => setting.Name);

    /// <param name="name">The name of a queue or an exchange.</param>
    /// <param name="type"><see cref="Exchange"/>, <see cref="Classic"/> or <see cref="Quorum"/>.</param>
    public bool Matches(string name, string type)
    {
        bool isForType = type == Exchange
            ? _applyTo is "all" or "exchanges"
            : (_applyTo is "all" or "queues" || _applyTo == $"{type}_queues")
                && !Keys.Intersect(type == Quorum ? NotForQuorum : NotForClassic, StringComparer.Ordinal).Any();
        try
        {
            return isForType && _pattern?.IsMatch(WireText.FromUnicode(name)) == true;
        }
        catch (RegexMatchTimeoutException error)
        {
            throw new JsonException($"The pattern of the {Entry} takes too long for its name.", error);
        }
    }

    /// <summary>Notes that it is the policy of a queue or an exchange, which must then get all that it says.</summary>
    public void OnApplied()
    {
        Entry.Obstacle = null;
        if (Keys.FirstOrDefault(IsUnknown) is { } key)
        {
            Entry.Veto = $"A gateway has nothing like its key '{WireText.ToUnicode(key)}'. "
                + "If you can do without that, remove the key from the file.";
        }

        if (QueueSettings.WhyUnsupported(Settings["dead-letter-strategy"]) is { } why)
        {
            Entry.Veto = $"Its key 'dead-letter-strategy' cannot apply: {why}.";
        }

        static bool IsUnknown(string key) =>
            key != ImportedPolicy.Alternate && !ImportedPolicy.QueueArguments.Contains($"x-{key}", StringComparer.Ordinal)
            && !WithoutEffect.Contains(key, StringComparer.Ordinal);
    }

    /// <summary>RabbitMQ matches bytes. .NET would take its classes such as [[:digit:]] for something else, without an error.</summary>
    private static Regex? Compile(string pattern)
    {
        try
        {
            return Regex.IsMatch(pattern, @"\[:\^?[a-z]+:\]", RegexOptions.None, TimeSpan.FromSeconds(1))
                ? null
                : new Regex(WireText.FromUnicode(pattern), RegexOptions.CultureInvariant, TimeSpan.FromSeconds(1));
        }
        catch (ArgumentException)
        {
            return null;
        }
    }
}
