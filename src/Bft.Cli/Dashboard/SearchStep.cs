using System.Text;
using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>Looks for a text in the verified batches of one request, and keeps the newest matches.</summary>
internal sealed class SearchStep(string text, ClusterFile cluster)
{
    public const int MessagesMax = 10_000;
    public const long BytesMax = 16 << 20;

    private const int ShownMax = 100;
    private const int ExcerptMargin = 30;

    /// <summary>A shorter text would be found in many keys by chance.</summary>
    private const int KeyDigitsMin = 8;

    // bound: ShownMax
    private readonly PriorityQueue<(MessagePosition Position, MessageRow View), (long Recency, int Index)> _shown = new();
    private long _bytes;

    public int Messages { get; private set; }

    public int Matches { get; private set; }

    /// <summary>The messages that did not match, but whose payload is encrypted, malformed or only a part.</summary>
    public int Opaque { get; private set; }

    public bool IsFull => Messages >= MessagesMax || _bytes >= BytesMax;

    /// <summary>Each stream's newest match comes first.</summary>
    public IEnumerable<(MessagePosition Position, MessageRow View)> Shown => _shown.UnorderedItems
        .Select(item => item.Element).OrderByDescending(one => (one.Position.Stream, one.Position.Sequence, one.Position.Index));

    /// <param name="batch">The batch.</param>
    /// <param name="end">The batch at which the step ends in this stream.</param>
    public void Read(DeliveredBatch batch, Sequence end)
    {
        long payloadBytes = 0;
        for (int index = 0; index < batch.Count; index++)
        {
            Delivery delivery = batch[index];
            payloadBytes += delivery.Message.Payload.Length;
            if (Find(delivery) is not { } match)
            {
                continue;
            }

            MessageRow view = MessageView.Of(delivery, cluster) with { Found = match };
            Matches++;
            _shown.Enqueue((delivery.MessagePosition, view), ((long)batch.Sequence.Value - (long)end.Value, index));
            if (_shown.Count > ShownMax)
            {
                _shown.Dequeue();
            }
        }

        // A compressed batch is more work than its size says.
        _bytes += Math.Max(batch.BodyLength, payloadBytes);
        Messages += batch.Count;
    }

    private SearchMatch? Find(in Delivery delivery)
    {
        Message message = delivery.Message;
        _ = Envelope.Read(message, out Envelope envelope);
        bool isReadable = delivery.Error == DecodeError.None && !envelope.IsEncrypted;
        SearchMatch? found = In("payload", isReadable ? delivery.GetText() : null)
            ?? In("subject", message.Subject)
            ?? In("key", Encoding.UTF8.GetString(message.Key.Span))
            ?? In("id", envelope.Id)
            ?? (message.Headers ?? []).Select(header => In("header", $"{header.Name}: {Encoding.UTF8.GetString(header.Value.Span)}"))
                .FirstOrDefault(match => match is not null)
            ?? In("sender", cluster.NameOf(delivery.Publisher))
            ?? In("sender", text.Length >= KeyDigitsMin ? delivery.Publisher.ToString() : null);
        if (found is null && (!isReadable || envelope.IsLarge))
        {
            Opaque++;
        }

        return found;
    }

    /// <summary>The page shows only the start of a payload, so a match comes with the text around it.</summary>
    private SearchMatch? In(string field, string? value)
    {
        int at = value?.IndexOf(text, StringComparison.OrdinalIgnoreCase) ?? -1;
        if (value is null || at < 0)
        {
            return null;
        }

        int from = Math.Max(0, at - ExcerptMargin);
        int to = Math.Min(value.Length, at + text.Length + (4 * ExcerptMargin));

        // The way through UTF-8 replaces half a character at either end.
        string excerpt = PayloadText.AsLine(Encoding.UTF8.GetBytes(value[from..to]));
        return new SearchMatch(field, $"{(from > 0 ? "…" : "")}{excerpt}{(to < value.Length ? "…" : "")}");
    }
}
