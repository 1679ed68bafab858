using System.Text;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client;

// These are extension methods so that a fake need not implement them, and so that a call such as
// PublishAsync(new(bytes)) does not become ambiguous.

/// <summary>Overloads that take a topic as a string, and a payload as bytes or text.</summary>
public static class ClientExtensions
{
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <inheritdoc cref="IBftClient.OpenPublisherAsync"/>
    public static Task<Publisher> OpenPublisherAsync(
        this BftClient client, string topic, PublisherOptions? options = null, CancellationToken cancellationToken = default) =>
        client.OpenPublisherAsync(new Topic(topic), options, cancellationToken);

    /// <inheritdoc cref="IBftClient.OpenPublisherAsync"/>
    public static Task<IPublisher> OpenPublisherAsync(
        this IBftClient client, string topic, PublisherOptions? options = null, CancellationToken cancellationToken = default) =>
        client.OpenPublisherAsync(new Topic(topic), options, cancellationToken);

    /// <inheritdoc cref="IBftClient.SubscribeAsync"/>
    public static Task<Subscription> SubscribeAsync(
        this BftClient client, string topic, SubscriptionOptions? options = null, CancellationToken cancellationToken = default) =>
        client.SubscribeAsync(new Topic(topic), options, cancellationToken);

    /// <inheritdoc cref="IBftClient.SubscribeAsync"/>
    public static Task<ISubscription> SubscribeAsync(
        this IBftClient client, string topic, SubscriptionOptions? options = null, CancellationToken cancellationToken = default) =>
        client.SubscribeAsync(new Topic(topic), options, cancellationToken);

    /// <inheritdoc cref="IPublisher.PublishAsync"/>
    public static ValueTask<PublishedMessage> PublishAsync(
        this IPublisher publisher, ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        publisher.PublishAsync(new Message(payload), cancellationToken);

    /// <summary>Publishes text as UTF-8 and waits until a quorum of witnesses has certified it.</summary>
    /// <inheritdoc cref="IPublisher.PublishAsync"/>
    public static ValueTask<PublishedMessage> PublishAsync(
        this IPublisher publisher, string text, CancellationToken cancellationToken = default) =>
        publisher.PublishAsync(MessageOf(text), cancellationToken);

    /// <inheritdoc cref="IPublisher.SendAsync"/>
    public static ValueTask<PublishTicket> SendAsync(
        this IPublisher publisher, ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        publisher.SendAsync(new Message(payload), cancellationToken);

    /// <summary>Queues text as UTF-8 without waiting for its certificate.</summary>
    /// <inheritdoc cref="IPublisher.SendAsync"/>
    public static ValueTask<PublishTicket> SendAsync(
        this IPublisher publisher, string text, CancellationToken cancellationToken = default) =>
        publisher.SendAsync(MessageOf(text), cancellationToken);

    /// <summary>Text that UTF-8 cannot hold is refused, because a signed message must not differ from what was given.</summary>
    internal static Message MessageOf(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        try
        {
            return new Message(StrictUtf8.GetBytes(text));
        }
        catch (EncoderFallbackException error)
        {
            throw new ArgumentException($"The text has an unpaired surrogate at index {error.Index}, which UTF-8 cannot encode.", nameof(text), error);
        }
    }
}
