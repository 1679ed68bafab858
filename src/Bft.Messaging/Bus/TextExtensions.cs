using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Sends text as UTF-8 and bytes as they are, where the typed calls would write JSON with quotes or in base64.</summary>
/// <remarks>Read them with <see cref="ReceivedMessage.GetText"/> and <see cref="ReceivedMessage.Payload"/>.</remarks>
public static class TextExtensions
{
    /// <summary>Publishes text, and waits until a quorum has certified it.</summary>
    public static Task<PublishedMessage> PublishTextAsync(
        this MessageBus bus, string topic, string text, SendOptions? options = null, CancellationToken cancellationToken = default) =>
        bus.PublishAsync(topic, MessageOf(text), options, cancellationToken);

    /// <summary>Publishes bytes, and waits until a quorum has certified them.</summary>
    public static Task<PublishedMessage> PublishBytesAsync(
        this MessageBus bus, string topic, ReadOnlyMemory<byte> bytes, SendOptions? options = null,
        CancellationToken cancellationToken = default) =>
        bus.PublishAsync(topic, new Message(bytes), options, cancellationToken);

    /// <summary>Puts text into a client's inbox.</summary>
    public static Task<SendResult> SendTextAsync(
        this MessageBus bus, string recipient, string text, SendOptions? options = null, CancellationToken cancellationToken = default) =>
        bus.SendAsync(recipient, MessageOf(text), options, cancellationToken);

    /// <summary>Puts bytes into a client's inbox.</summary>
    public static Task<SendResult> SendBytesAsync(
        this MessageBus bus, string recipient, ReadOnlyMemory<byte> bytes, SendOptions? options = null,
        CancellationToken cancellationToken = default) =>
        bus.SendAsync(recipient, new Message(bytes), options, cancellationToken);

    /// <summary>Sends text as a request to a client's inbox, and returns the answer. Check its <see cref="Envelope.IsFailure"/>.</summary>
    public static Task<ReceivedMessage> RequestTextAsync(
        this MessageBus bus, string recipient, string text, TimeSpan timeout, SendOptions? options = null,
        CancellationToken cancellationToken = default) =>
        bus.RequestAsync(recipient, MessageOf(text), timeout, options, cancellationToken);

    /// <summary>Sends bytes as a request to a client's inbox, and returns the answer. Check its <see cref="Envelope.IsFailure"/>.</summary>
    public static Task<ReceivedMessage> RequestBytesAsync(
        this MessageBus bus, string recipient, ReadOnlyMemory<byte> bytes, TimeSpan timeout, SendOptions? options = null,
        CancellationToken cancellationToken = default) =>
        bus.RequestAsync(recipient, new Message(bytes), timeout, options, cancellationToken);

    /// <summary>Answers a request with text, and acknowledges it once the answer is certified.</summary>
    public static Task ReplyTextAsync(this ReceivedMessage request, string text, CancellationToken cancellationToken = default) =>
        request.ReplyAsync(MessageOf(text), cancellationToken);

    /// <summary>Answers a request with bytes, and acknowledges it once the answer is certified.</summary>
    public static Task ReplyBytesAsync(this ReceivedMessage request, ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken = default) =>
        request.ReplyAsync(new Message(bytes), cancellationToken);

    private static Message MessageOf(string text) => ClientExtensions.MessageOf(text) with { ContentType = "text/plain; charset=utf-8" };
}
