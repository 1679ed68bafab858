using System.Globalization;
using System.Text.RegularExpressions;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>A name under which `bft` prints a message. Only the files show which messages it fits.</summary>
internal sealed partial class MessageName
{
    public const string Advice = "Name a message as bft prints it: 3:0, \"order 3:0\", \"alice 3:0\" or STREAM:SEQUENCE:INDEX.";

    private const int KeyDigitsMin = 8;

    private readonly string? _stream;
    private readonly string? _publisher;
    private readonly bool _isOfOrder;
    private readonly long _batch;

    private MessageName(Match parts)
    {
        Text = parts.Value;
        Index = int.Parse(parts.Groups["index"].ValueSpan, CultureInfo.InvariantCulture);
        _batch = long.Parse(parts.Groups["batch"].ValueSpan, CultureInfo.InvariantCulture);
        _stream = parts.Groups["stream"] is { Success: true } stream ? stream.Value : null;
        _publisher = parts.Groups["publisher"] is { Success: true } publisher ? publisher.Value : null;
        _isOfOrder = parts.Groups["label"].Success;
    }

    public string Text { get; }

    /// <summary>The message's position in its batch.</summary>
    public int Index { get; }

    [GeneratedRegex(
        @"\A(?:(?<stream>[0-9a-f]{8,64}):|(?:(?<publisher>.+?) )??(?<label>order )?)(?<batch>[0-9]{1,18}):(?<index>[0-9]{1,9})\z",
        RegexOptions.None,
        matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Syntax { get; }

    public static MessageName? Parse(string text) => Syntax.Match(text) is { Success: true } parts ? new MessageName(parts) : null;

    /// <param name="batch">A batch of one of the files.</param>
    /// <param name="name">The name of its publisher, if that is known.</param>
    public bool Matches(ProvenBatch batch, string? name)
    {
        StreamHeader header = batch.Statement.Header;
        bool isInStream = batch.Statement.Sequence.Value == (ulong)_batch;
        bool isInOrder = batch.Position == _batch;
        if (_stream is not null)
        {
            return isInStream && header.Id.ToString().StartsWith(_stream, StringComparison.Ordinal);
        }

        if (_publisher is null)
        {
            return _isOfOrder || batch.Order is not null ? isInOrder : isInStream;
        }

        // Such a line may come from a reader with or without the order.
        bool isThere = isInOrder || (!_isOfOrder && isInStream);
        return isThere && (_publisher == name || _publisher == name?.Split('@')[0]
            || (_publisher.Length >= KeyDigitsMin && header.Publisher.ToString().StartsWith(_publisher, StringComparison.Ordinal)));
    }
}
