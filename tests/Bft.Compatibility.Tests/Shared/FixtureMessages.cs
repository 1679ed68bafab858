using System.Text;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Compatibility.Tests;

/// <summary>The messages in the fixtures, numbered from 0 in each topic. Committed fixtures depend on these bytes.</summary>
internal static class FixtureMessages
{
    /// <summary>The witnesses keep all of this topic. The cursor and the library's receipts belong to it.</summary>
    public static Topic Orders { get; } = new("orders");

    /// <summary>The witnesses deleted the oldest bodies of this topic (retainBytes).</summary>
    public static Topic Trimmed { get; } = new("trimmed");

    /// <summary>The witnesses deleted all bodies of this topic, and its history (retainAge, retainHistoryAge).</summary>
    public static Topic Expired { get; } = new("expired");

    /// <summary>The witnesses moved the bodies of this topic to the object store.</summary>
    public static Topic Tiered { get; } = new("tiered");

    /// <summary>One key has had more incarnations in this topic than a witness keeps in mind.</summary>
    public static Topic Crowded { get; } = new("crowded");

    /// <summary>The witnesses moved the small batches of this topic out of the segments that they were written to.</summary>
    public static Topic Compacted { get; } = new("compacted");

    /// <summary>Every second message has all optional fields. The payload is repetitive, so that LZ4 is used.</summary>
    public static Message Create(Topic topic, int number)
    {
        string padding = new('.', topic == Trimmed || topic == Tiered ? 3000 : 200);
        Message message = new(Encoding.UTF8.GetBytes($"{topic.Name} {number} {padding}\n"));
        return number % 2 == 0 ? message : message with
        {
            Key = new byte[] { 0xff, 0, (byte)(number % 256) },
            Subject = $"größe.{number % 3}",
            ContentType = "text/plain",
            Headers = [new MessageHeader("source", "desk"u8.ToArray()), new MessageHeader("source", new byte[] { 0 })],
        };
    }

    /// <summary>Describes the messages from the first number up to, but not including, the end.</summary>
    public static string[] Describe(Topic topic, int first, int end) =>
        [.. Enumerable.Range(first, end - first).Select(number => Describe(Create(topic, number)))];

    /// <summary>Puts every field of a message into a text that can be compared.</summary>
    public static string Describe(Message message) => string.Join(
        '|',
        Encoding.UTF8.GetString(message.Payload.Span),
        Convert.ToHexString(message.Key.Span),
        message.Subject,
        message.ContentType,
        string.Join(',', (message.Headers ?? []).Select(h => $"{h.Name}={Convert.ToHexString(h.Value.Span)}")));
}
