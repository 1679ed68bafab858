namespace Bft.Gateway.Amqp;

internal enum ExchangeType : byte
{
    Direct,
    Fanout,
    Topic,
    Headers,
}

/// <summary>The flags with which an exchange was declared, and the name of its alternate exchange.</summary>
internal sealed record ExchangeSettings(ExchangeType Type, bool IsDurable, bool IsAutoDelete, bool IsInternal, string? Alternate)
{
    private static readonly string[] TypeNames = ["direct", "fanout", "topic", "headers"];

    /// <summary>The alternate exchange comes from an <see cref="ImportedPolicy"/>, so a declaration may leave it out.</summary>
    public bool IsAlternateOfPolicy { get; init; }

    /// <exception cref="AmqpException">The type is unknown.</exception>
    public static ExchangeType TypeOf(string name) => Array.IndexOf(TypeNames, name) is >= 0 and int type
        ? (ExchangeType)type
        : throw new AmqpException(ReplyCode.CommandInvalid, $"unknown exchange type '{name}'");

    /// <exception cref="AmqpException">A declaration differs from these settings.</exception>
    public void RequireSame(ExchangeSettings declared, string exchange)
    {
        Declaration.RequireSame("type", ValueOf(TypeNames[(int)declared.Type]), ValueOf(TypeNames[(int)Type]), exchange);
        Declaration.RequireSame("durable", declared.IsDurable, IsDurable, exchange);
        Declaration.RequireSame("auto_delete", declared.IsAutoDelete, IsAutoDelete, exchange);
        Declaration.RequireSame("internal", declared.IsInternal, IsInternal, exchange);
        if (declared.Alternate is not null || !IsAlternateOfPolicy)
        {
            Declaration.RequireSame("alternate-exchange", ValueOf(declared.Alternate), ValueOf(Alternate), exchange);
        }

        static FieldValue? ValueOf(string? text) => text is null ? null : FieldValue.Of(text);
    }
}

/// <summary>An exchange with the bindings that lead from it.</summary>
internal sealed class Exchange(long number, string name, ExchangeSettings settings) : Declaration(number, name)
{
    private readonly Dictionary<(Declaration, string, string), Binding> _bindings = []; // bound: the limit on declarations
    private readonly Dictionary<string, HashSet<Binding>>? _byKey =
        settings.Type == ExchangeType.Direct ? new(StringComparer.Ordinal) : null; // bound: the bindings
    private readonly TopicTree? _tree = settings.Type == ExchangeType.Topic ? new() : null;

    public ExchangeSettings Settings => settings;

    public IReadOnlyCollection<Binding> Outgoing => _bindings.Values;

    /// <summary>A transient exchange is saved too, because a start must route the last messages through it again.</summary>
    public override bool IsSaved => true;

    public int Bytes => 768 + (2 * (Name.Length + (settings.Alternate?.Length ?? 0)));

    public Binding? Find(Binding same) => _bindings.GetValueOrDefault(same.Identity);

    public void Add(Binding binding)
    {
        _bindings.Add(binding.Identity, binding);
        _tree?.Add(binding);
        _byKey?.TryAdd(binding.Key, []);
        _byKey?[binding.Key].Add(binding);
    }

    public void Remove(Binding binding)
    {
        _bindings.Remove(binding.Identity);
        _tree?.Remove(binding);
        if (_byKey?[binding.Key] is { } same && same.Remove(binding) && same.Count == 0)
        {
            _byKey.Remove(binding.Key);
        }
    }

    /// <summary>Adds the bindings that a message matches. Those of a direct exchange may be added twice.</summary>
    public void Match(Content content, List<Binding> found)
    {
        if (settings.Type is ExchangeType.Fanout or ExchangeType.Headers)
        {
            FieldTable headers = content.Properties.Headers;
            found.AddRange(settings.Type == ExchangeType.Fanout ? Outgoing : Outgoing.Where(one => one.Matches(headers)));
            return;
        }

        _tree?.Match(content.RoutingKey, content.Copies, found);
        for (int copy = -1; _byKey is not null && copy < content.Copies.Count; copy++)
        {
            if (_byKey.GetValueOrDefault(copy < 0 ? content.RoutingKey : content.Copies[copy]) is { } same)
            {
                found.AddRange(same);
            }
        }
    }
}
