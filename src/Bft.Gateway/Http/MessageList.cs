using System.Text;
using Bft.Messaging;
using Bft.Protocol;
using Bft.Protocol.Bodies;

namespace Bft.Gateway;

/// <summary>Turns the body of POST /messages/T into messages that the publisher will take.</summary>
internal static class MessageList
{
    /// <param name="body">The request's body.</param>
    /// <param name="user">The ids get its name.</param>
    /// <param name="key">The request's Idempotency-Key, from which a message without an id gets one, or an empty text.</param>
    /// <param name="time">The time that the messages get.</param>
    /// <param name="limits">The cluster's limits.</param>
    /// <exception cref="Problem">The body or one of its entries is bad.</exception>
    public static List<Message> Read(byte[] body, User user, string key, DateTimeOffset time, ClusterLimits limits)
    {
        return EntryLists.Read(body, EntryJson.Default.MessageEntry, Convert);

        Message Convert(MessageEntry entry, int index)
        {
            if (entry is { Payload: not null, PayloadBase64: not null } or { Payload: null, PayloadBase64: null })
            {
                throw new Problem(400, "It needs either 'payload' or 'payloadBase64'.");
            }

            if (entry is { Key: not null, KeyBase64: not null })
            {
                throw new Problem(400, "It may have only one of 'key' and 'keyBase64'.");
            }

            Message content = new(entry.PayloadBase64 ?? Encoding.UTF8.GetBytes(entry.Payload!))
            {
                Subject = entry.Subject ?? "",
                Key = entry.KeyBase64 ?? Encoding.UTF8.GetBytes(entry.Key ?? ""),
                ContentType = entry.ContentType ?? "",
                Headers = entry.Headers is null ? null : Array.ConvertAll(entry.Headers, HeaderOf),
            };
            string? chosen = string.IsNullOrEmpty(entry.Id) && key.Length > 0 ? $"{key}/{index}" : entry.Id;
            Message message = new Envelope { Id = Requests.IdOf(user, chosen, "id"), Time = time }.Wrap(content);
            return MessageRecord.WhyIllegal(message, limits.MessageBytesMax) is { } reason ? throw new Problem(400, reason) : message;
        }
    }

    private static MessageHeader HeaderOf(HeaderEntry? header)
    {
        if (header is not { Name: { } name, Value: { } value } || !Requests.IsKept(name.ToLowerInvariant()))
        {
            throw new Problem(400, $"A header needs a name and a value, and the name must be ce-*, {Entry.ExchangeHeader} or {Entry.RoutingKeyHeader}.");
        }

        return new MessageHeader(name.ToLowerInvariant(), Encoding.UTF8.GetBytes(value));
    }
}
