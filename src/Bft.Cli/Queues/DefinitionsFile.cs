using System.Text;
using System.Text.Json;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>Reads what `rabbitmqctl export_definitions` and RabbitMQ's management API write.</summary>
internal sealed class DefinitionsFile
{
    private const bool NotPassive = false;
    private const bool NotExclusive = false;
    private const string TypeArgument = "x-queue-type";
    private const string DeadLetterArgument = "x-dead-letter-exchange";
    private const string UseUsersFile = "A gateway has its users and their rights in the file of --users.";

    /// <summary>The sections that a gateway has no place for. The field holds an entry's name.</summary>
    private static readonly (string Section, string Kind, string Field, string Reason)[] Foreign =
    [
        ("users", "user", "name", UseUsersFile),
        ("permissions", "permission", "user", UseUsersFile),
        ("topic_permissions", "topic permission", "user", "A gateway has rights for whole virtual hosts only."),
        ("global_parameters", "global parameter", "name", "A gateway has no such setting."),
    ];

    /// <summary>These fields describe the file, or are read below.</summary>
    private static readonly string[] Understood =
    [
        "rabbit_version", "rabbitmq_version", "product_name", "product_version", "rabbitmq_definition_format",
        "original_cluster_name", "original_vhost_name", "explanation", "description", "metadata",
        "vhosts", "exchanges", "queues", "bindings", "policies", "operator_policies", "parameters",
        .. Foreign.Select(one => one.Section),
    ];

    private readonly JsonElement _root;
    private readonly string _usualVhost;
    private readonly bool _hasUsualLimit;
    private readonly List<RabbitPolicy> _policies = [];
    private readonly Dictionary<string, string> _defaultTypes = new(StringComparer.Ordinal);
    private readonly Dictionary<(string Kind, string Vhost, string Name), Definition> _ends = [];

    private DefinitionsFile(JsonElement root, string usualVhost)
    {
        _root = root;
        _usualVhost = usualVhost;

        // Quorum queues have a default limit of deliveries from RabbitMQ 4.0 on.
        _hasUsualLimit = (root.OptionalText("rabbit_version") ?? root.OptionalText("rabbitmq_version")) is not ['3', '.', ..];
    }

    /// <summary>Returns all entries, in an order in which they can be declared.</summary>
    /// <param name="file">The bytes.</param>
    /// <param name="usualVhost">The virtual host of the entries that name none.</param>
    /// <exception cref="JsonException">The file is no such export.</exception>
    public static List<Definition> Parse(byte[] file, string usualVhost)
    {
        using JsonDocument document = JsonOf(file);
        JsonElement root = document.RootElement;
        return root.ValueKind == JsonValueKind.Object && root.EnumerateObject().Any(field => Understood.Contains(field.Name))
            ? new DefinitionsFile(root, usualVhost).ReadAll()
            : throw new JsonException("It has none of the sections queues, exchanges and bindings.");
    }

    private static JsonDocument JsonOf(byte[] file)
    {
        using StreamReader text = new(new MemoryStream(file), new UTF8Encoding(false, throwOnInvalidBytes: true));
        try
        {
            return JsonDocument.Parse(text.ReadToEnd());
        }
        catch (DecoderFallbackException error)
        {
            throw new JsonException("It is no text in UTF-8.", error);
        }
        catch (JsonException error)
        {
#pragma warning disable MA0054 // The parser's own message can quote the rest of the file, with the passwords in it.
            throw new JsonException(
                FormattableString.Invariant($"Its JSON is invalid in line {error.LineNumber + 1}, at byte {error.BytePositionInLine + 1}."));
#pragma warning restore MA0054
        }
    }

    private List<Definition> ReadAll()
    {
        // Queues and exchanges depend on these.
        List<Definition> settings =
        [
            .. Read("vhosts", entry => DefaultTypeOf(entry, entry.Text("name"))),
            .. new[] { DefaultTypeOf(_root, vhost: null) }.OfType<Definition>(),
            .. Read("policies", entry => Add(new RabbitPolicy(entry, entry, isOperators: false))),
            .. Read("operator_policies", entry => Add(new RabbitPolicy(entry, entry, isOperators: true))),
            .. Read("parameters", ParameterOf),
        ];
        List<Definition> all = [.. Read("exchanges", ExchangeOf), .. Read("queues", QueueOf)];
        foreach (Definition end in all)
        {
            _ends[(end.Kind, end.Vhost ?? _usualVhost, end.Name)] = end;
        }

        foreach (Definition one in all.Where(one => one.Obstacle is null))
        {
            if (one.Fallback is { } fallback && Find("exchange", one.Vhost, fallback) is { Obstacle: not null })
            {
                one.Veto ??= $"It passes messages on to the exchange '{fallback}', which a gateway cannot have. Name another in the file.";
            }
        }

        all.AddRange(Read("bindings", BindingOf));
        foreach ((string section, string kind, string field, string reason) in Foreign)
        {
            all.AddRange(Read(section, entry => new Definition(kind, entry.Vhost(), entry.Text(field)) { Obstacle = reason }));
        }

        all.AddRange(settings);
        all.AddRange(_root.EnumerateObject()
            .Where(field => !Understood.Contains(field.Name) && field.Value.GetRawText() is not ("[]" or "{}"))
            .Select(field => new Definition("section", null, field.Name) { Obstacle = "The import does not know it." }));
        return all;
    }

    private Definition Add(RabbitPolicy policy)
    {
        _policies.Add(policy);
        return policy.Entry;
    }

    private Definition ParameterOf(JsonElement entry) => entry.OptionalText("component") switch
    {
        ("operator_policy" or "policy") and var component =>
            Add(new RabbitPolicy(entry, entry.Field("value") ?? default, isOperators: component != "policy")),
        _ => new Definition("parameter", entry.Vhost(), entry.Text("name"))
        {
            Obstacle = "A gateway runs no shovel or federation, and has its limits in --limit.",
        },
    };

    private Definition? DefaultTypeOf(JsonElement entry, string? vhost)
    {
        string? type = entry.OptionalText("default_queue_type") ?? entry.Field("metadata")?.OptionalText("default_queue_type");
        if (type is null or "classic" or "undefined")
        {
            return null;
        }

        _defaultTypes[vhost ?? _usualVhost] = type;
        return new Definition("default queue type", vhost, type)
        {
            Obstacle = "A gateway's default is classic, so programs must declare the queues that the file lacks with x-queue-type.",
        };
    }

    private Definition? ExchangeOf(JsonElement entry)
    {
        (string name, string type) = (entry.Text("name"), entry.Text("type"));
        if (IsBuiltIn(name))
        {
            return null;
        }

        if (IsReserved(name))
        {
            return new Definition("exchange", entry.Vhost(), name) { Obstacle = "It is RabbitMQ's own." };
        }

        bool isKnown = ProblemOf(() => ExchangeSettings.TypeOf(type)) is null;
        FieldTable arguments = entry.Table("arguments");
        EffectivePolicy effective = new(isKnown ? PoliciesOf(entry.Vhost()) : [], name, RabbitPolicy.Exchange);
        FieldTable policy = effective.ForExchange(arguments);
        arguments = policy.Bytes.IsEmpty ? arguments : arguments.With(ImportedPolicy.Argument, FieldValue.Of(policy));
        bool isAutoDelete = entry.Flag("auto_delete", false);
        bool isDurable = entry.Flag("durable", true);
        return new Definition("exchange", entry.Vhost(), name)
        {
            Obstacle = isKnown ? null : $"A gateway has no exchanges of the type '{type}'.",
            Veto = effective.Problem ?? PolicyProblemOf(policy, ImportedPolicy.Alternate, canVanish: isAutoDelete || !isDurable),
            Policy = policy,
            Fallback = TextOf(ImportedPolicy.Effective(arguments, ImportedPolicy.Alternate)),
            Declaration = AmqpCaller.Begin(Method.ExchangeDeclare, name).ShortText(WireText.FromUnicode(type))
                .Bits(NotPassive, isDurable, isAutoDelete, entry.Flag("internal", false)).LongBytes(arguments.Bytes.Span).Written,
        };
    }

    private Definition QueueOf(JsonElement entry)
    {
        string name = entry.Text("name");
        string? defaultType = _defaultTypes.GetValueOrDefault(entry.Vhost() ?? _usualVhost);
        QueueSettings declared = DeclaredSettingsOf(entry, defaultType);
        string? obstacle = declared.Arguments[TypeArgument]?.Text == "stream" ? "A gateway has no stream queues. A topic of Bft does their job."
            : name is "" || IsReserved(name) ? "Only a broker can choose such a name."
            : ProblemOf(() => declared.Validate("the queue", isExclusive: false));
        EffectivePolicy effective = new(
            obstacle is null ? PoliciesOf(entry.Vhost()) : [], name, declared.IsQuorum ? RabbitPolicy.Quorum : RabbitPolicy.Classic);
        FieldTable policy = effective.ForQueue(declared.Arguments, _hasUsualLimit);
        if (declared.IsQuorum && defaultType == RabbitPolicy.Quorum)
        {
            policy = policy.With(ImportedPolicy.DefaultType, FieldValue.Of(defaultType));
        }

        // An empty table is sent too, so that the gateway refuses a queue that has another policy already.
        QueueSettings settings = new(
            declared.IsDurable, declared.IsAutoDelete, declared.Arguments.With(ImportedPolicy.Argument, FieldValue.Of(policy)));
        bool canVanish = settings is { IsDurable: false } or { IsAutoDelete: true } or { UnusedMs: not null };
        return new Definition("queue", entry.Vhost(), name)
        {
            Obstacle = obstacle,
            Veto = obstacle is not null ? null : effective.Problem ?? PolicyProblemOf(policy, DeadLetterArgument, canVanish)
                ?? ProblemOf(() => settings.Validate("the queue with its policy", isExclusive: false)),
            Policy = policy,
            Fallback = TextOf(ImportedPolicy.Effective(settings.Arguments, DeadLetterArgument)),
            Ignored = [.. declared.Ignored],
            Declaration = AmqpCaller.Begin(Method.QueueDeclare, name)
                .Bits(NotPassive, settings.IsDurable, NotExclusive, settings.IsAutoDelete).LongBytes(settings.Arguments.Bytes.Span).Written,
        };
    }

    private static QueueSettings DeclaredSettingsOf(JsonElement queue, string? defaultType)
    {
        FieldTable arguments = queue.Table("arguments");
        bool isDurable = queue.Flag("durable", true);
        bool isAutoDelete = queue.Flag("auto_delete", false);
        if (arguments[TypeArgument] is null or { Text: "undefined" })
        {
            string? type = queue.OptionalText("type") ?? (isDurable && !isAutoDelete ? defaultType : null);
            arguments = type is "quorum" or "stream" ? arguments.With(TypeArgument, FieldValue.Of(type)) : arguments.Without(TypeArgument);
        }

        return new QueueSettings(isDurable, isAutoDelete, arguments);
    }

    /// <summary>Checks the exchange that a policy names. A policy lasts only as long as its queue or exchange does.</summary>
    private static string? PolicyProblemOf(FieldTable policy, string argument, bool canVanish) => policy[argument] switch
    {
        null => null,
        not { Text.Length: <= WireText.ShortLengthMax } => $"Its policy has no exchange's name for {argument}.",
        { } exchange when canVanish => $"It can vanish, and would then be declared again without its policy's {argument} "
            + $"'{TextOf(exchange)}'. Give it that argument in your programs and in the file.",
        _ => null,
    };

    private Definition BindingOf(JsonElement entry)
    {
        (string? vhost, string source, string target) = (entry.Vhost(), entry.Text("source"), entry.Text("destination"));
        (string kind, string key) = (entry.Text("destination_type"), entry.OptionalText("routing_key") ?? "");
        (string Kind, string Name)[] ends = [("exchange", source), (kind, target)];
        ends = [.. ends.Where(end => end.Kind != "exchange" || !IsBuiltIn(end.Name))];
        string? obstacle = kind is not ("queue" or "exchange") ? $"Its destination has the unknown type '{kind}'."
            : ends.Any(end => IsReserved(end.Name) || Find(end.Kind, vhost, end.Name) is { Obstacle: not null })
                ? "A gateway cannot have one of its ends."
            : null;
        (string Kind, string Name)[] missing = obstacle is null ? [.. ends.Where(end => Find(end.Kind, vhost, end.Name) is null)] : [];
        string? exchange = missing.Where(end => end.Kind == "exchange").Select(end => end.Name).FirstOrDefault();
        return new Definition("binding", vhost, $"{source} -> {target} ({key})")
        {
            MissingEnds = missing,
            Obstacle = missing is [] ? obstacle
                : $"The file lacks the {missing[0].Kind} '{missing[0].Name}'. RabbitMQ exports no exclusive queue, and its program binds it itself.",
            Veto = exchange is not null
                ? $"The file lacks the exchange '{exchange}', because RabbitMQ exports no internal exchange. Add it to the "
                    + "section exchanges, with its type and \"internal\": true. `rabbitmqctl list_exchanges` shows the type."
                : BuiltInProblemOf(vhost, source),
            Declaration = AmqpCaller.Begin(kind == "queue" ? Method.QueueBind : Method.ExchangeBind, target)
                .ShortText(WireText.FromUnicode(source)).ShortText(WireText.FromUnicode(key)).Flag(false)
                .LongBytes(entry.Table("arguments").Bytes.Span).Written,
        };
    }

    /// <summary>No export lists the built-in exchanges, so only a binding shows that one is in use.</summary>
    private string? BuiltInProblemOf(string? vhost, string exchange) =>
        IsBuiltIn(exchange) && !new EffectivePolicy(PoliciesOf(vhost), exchange, RabbitPolicy.Exchange).ForExchange(default).Bytes.IsEmpty
            ? $"A policy gives '{exchange}' an alternate exchange, which a gateway's built-in exchanges cannot have. If you can "
                + "do without that, narrow the policy's pattern in the file."
            : null;

    private IEnumerable<RabbitPolicy> PoliciesOf(string? vhost) =>
        _policies.Where(policy => (policy.Entry.Vhost ?? _usualVhost) == (vhost ?? _usualVhost));

    private Definition? Find(string kind, string? vhost, string name) => _ends.GetValueOrDefault((kind, vhost ?? _usualVhost, name));

    private List<Definition> Read(string section, Func<JsonElement, Definition?> read)
    {
        List<Definition> all = [];
        if (!_root.TryGetProperty(section, out JsonElement entries))
        {
            return all;
        }

        if (entries.ValueKind != JsonValueKind.Array)
        {
            throw new JsonException($"The section {section} is no list.");
        }

        foreach ((int index, JsonElement entry) in entries.EnumerateArray().Index())
        {
            try
            {
                if (read(entry.ValueKind == JsonValueKind.Object ? entry : throw new JsonException("It is no object.")) is { } found)
                {
                    all.Add(found);
                }
            }
            catch (Exception error) when (error is JsonException or InvalidOperationException)
            {
                throw new JsonException(FormattableString.Invariant($"Entry {index + 1} of {section} is wrong. {error.Message}"), error);
            }
        }

        return all;
    }

    private static string? ProblemOf(Action check)
    {
        try
        {
            check();
            return null;
        }
        catch (AmqpException error)
        {
            return $"A gateway refuses it: {WireText.ToUnicode(error.Message)}.";
        }
    }

    private static string? TextOf(FieldValue? value) => value?.Text is { } text ? WireText.ToUnicode(text) : null;

    private static bool IsBuiltIn(string exchange) => Topology.BuiltInExchanges.Any(builtIn => builtIn.Name == exchange);

    private static bool IsReserved(string name) => name.StartsWith(Topology.ReservedPrefix, StringComparison.Ordinal);
}
