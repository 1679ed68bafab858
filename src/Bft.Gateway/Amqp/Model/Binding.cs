namespace Bft.Gateway.Amqp;

/// <summary>Leads the messages that match from an exchange to a queue or another exchange.</summary>
internal sealed class Binding
{
    private const string MatchArgument = "x-match";

    private readonly (string Name, FieldValue Value)[] _headers;
    private readonly bool _needsAll;

    public Binding(long number, Exchange source, Declaration destination, string key, FieldTable arguments)
    {
        (Number, Source, Destination, Key, Arguments) = (number, source, destination, key, arguments.Sorted());
        string? match = Arguments[MatchArgument]?.Text;
        bool includesExtensions = match is "all-with-x" or "any-with-x";
        _needsAll = match is not ("any" or "any-with-x");
        _headers = source.Settings.Type != ExchangeType.Headers ? [] : [.. Arguments.Entries.Where(entry =>
            includesExtensions ? entry.Name != MatchArgument : !entry.Name.StartsWith("x-", StringComparison.Ordinal))];
    }

    public long Number { get; }

    public Exchange Source { get; }

    public Declaration Destination { get; }

    public string Key { get; }

    public FieldTable Arguments { get; }

    /// <summary>What tells it from the other bindings of its exchange.</summary>
    public (Declaration, string, string) Identity => (Destination, Key, WireText.Of(Arguments.Bytes.Span));

    public int Bytes => 384 + (2 * Key.Length) + (3 * Arguments.Bytes.Length) + (64 * _headers.Length)
        + (Source.Settings.Type == ExchangeType.Topic ? TopicTree.NodeBytes * Key.AsSpan().Count('.') : 0);

    /// <exception cref="AmqpException">The argument x-match is invalid.</exception>
    public void Validate()
    {
        if (Source.Settings.Type == ExchangeType.Headers
            && Arguments[MatchArgument] is { Text: not ("all" or "any" or "all-with-x" or "any-with-x") })
        {
            throw AmqpException.Precondition("x-match must be all, any, all-with-x or any-with-x");
        }
    }

    /// <summary>A value without a type matches any header with its name.</summary>
    public bool Matches(FieldTable headers)
    {
        foreach ((string name, FieldValue wanted) in _headers)
        {
            if ((headers[name] is { } found && (wanted.Type == 'V' || wanted.Matches(found))) != _needsAll)
            {
                return !_needsAll;
            }
        }

        return _needsAll;
    }
}
