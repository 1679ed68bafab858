using System.Diagnostics;
using System.Text;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>The client's name in OpenTelemetry, and W3C trace context in message headers.</summary>
public static class Telemetry
{
    /// <summary>The name of the client's meter and activity source.</summary>
    public const string SourceName = "Bft.Client";

    private const string ParentHeader = "traceparent";
    private const string StateHeader = "tracestate";
    private const int HeaderBytesMax = 512;

    /// <summary>Returns the message with the current activity's context. A message that has a context keeps it.</summary>
    public static Message WithTraceContext(in Message message)
    {
        // A header that is added to an encrypted message would make it fail authentication.
        if (Activity.Current is not { IdFormat: ActivityIdFormat.W3C, Id: { } id } current
            || message.Headers?.Any(header => header.Name is ParentHeader or "bft-seal") == true)
        {
            return message;
        }

        List<MessageHeader> headers = [.. message.Headers ?? [], new MessageHeader(ParentHeader, Encoding.UTF8.GetBytes(id))];
        if (current.TraceStateString is { Length: > 0 and <= HeaderBytesMax } state)
        {
            headers.Add(new MessageHeader(StateHeader, Encoding.UTF8.GetBytes(state)));
        }

        return message with { Headers = headers };
    }

    /// <summary>Starts a span for the work on a message. It continues the sender's trace if the message carries one.</summary>
    /// <returns>The span, which the caller disposes, or null if nobody listens.</returns>
    public static Activity? StartProcessing(this in Delivery delivery) =>
        StartProcessing(delivery.Topic, delivery.MessagePosition, delivery.Message.Headers);

    /// <inheritdoc cref="StartProcessing(in Delivery)"/>
    public static Activity? StartProcessing(Topic topic, MessagePosition position, IReadOnlyList<MessageHeader>? headers)
    {
        if (!ClientTelemetry.Source.HasListeners())
        {
            return null;
        }

        _ = ActivityContext.TryParse(TextOf(headers, ParentHeader), TextOf(headers, StateHeader), isRemote: true, out ActivityContext sender);
        return ClientTelemetry.Source.StartActivity($"process {topic}", ActivityKind.Consumer, sender, ClientTelemetry.TagsOf(topic, "process"))
            ?.SetTag("messaging.message.id", position.ToString());
    }

    private static string? TextOf(IReadOnlyList<MessageHeader>? headers, string name) =>
        headers?.FirstOrDefault(header => string.Equals(header.Name, name, StringComparison.Ordinal)).Value is { Length: > 0 and <= HeaderBytesMax } value
            ? Encoding.UTF8.GetString(value.Span)
            : null;
}
