using System.Numerics;

namespace Bft.Gateway.Amqp;

/// <summary>A message as consumers get it. All queues that hold the message in memory share one.</summary>
internal sealed class Content(string exchange, string routingKey, BasicProperties properties, ReadOnlyMemory<byte> body)
{
    public const string CopyHeader = "CC";
    public const string BlindCopyHeader = "BCC";
    public const long TimeToLiveMaxMs = 315_360_000_000;

    private const int Overhead = 384;

    public string Exchange => exchange;

    public string RoutingKey => routingKey;

    public BasicProperties Properties => properties;

    public ReadOnlyMemory<byte> Body => body;

    /// <summary>The length of a large message whose body is only at the witnesses, or 0. Such a content serves only for routing.</summary>
    public int MissingBodyBytes { get; set; }

    /// <summary>When a delayed job is due, in milliseconds since 1970, or 0.</summary>
    public long DueAt { get; set; }

    /// <summary>When its sender's envelope says that it expires, in the same unit, or 0.</summary>
    public long ExpiresAt { get; set; }

    /// <summary>Further routing keys, from the headers CC and BCC.</summary>
    public IReadOnlyList<string> Copies { get; init; } = [];

    /// <summary>The message as it was published, if this is a dead letter.</summary>
    public Content? Original { get; init; }

    /// <summary>How many queued messages hold it. It changes under the state's lock.</summary>
    public int Holders { get; set; }

    public int Bytes => Overhead + body.Length + MissingBodyBytes + properties.Bytes.Length
        + (Copies.Count == 0 ? 0 : Copies.Sum(key => 32 + (2 * key.Length))) + (Original?.Bytes - body.Length ?? 0);

    /// <inheritdoc cref="QueuedMessage.Magnitude"/>
    public byte Magnitude => (byte)(BitOperations.Log2((uint)Bytes - 1) + 1);

    /// <summary>The property "expiration" in milliseconds, or null if it is missing or invalid.</summary>
    public long? TimeToLiveMs => properties.Find(Property.Expiration) is { } text
        && long.TryParse(text.Span, System.Globalization.NumberStyles.AllowLeadingSign, provider: null, out long time)
        && time is >= 0 and <= TimeToLiveMaxMs ? time : null;

    /// <summary>Returns the routing keys in the header CC or BCC.</summary>
    public static IEnumerable<string> KeysIn(FieldTable headers, string name) =>
        headers[name]?.Items.Select(item => item.Text).OfType<string>() ?? [];

    public static string[] CopiesIn(FieldTable headers) =>
        headers.Bytes.IsEmpty
            ? []
            : [.. KeysIn(headers, CopyHeader).Union(KeysIn(headers, BlindCopyHeader), StringComparer.Ordinal)];
}
