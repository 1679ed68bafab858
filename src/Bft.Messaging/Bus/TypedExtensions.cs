using System.Diagnostics.CodeAnalysis;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

// These are extension methods, so that a call that binds to a method of the bus or of a message keeps doing so.

/// <summary>Mail, requests and answers with values, which <see cref="BusOptions.Serializer"/> converts.</summary>
/// <remarks>A <see cref="Message"/> in place of a value is sent as it is. For text and bytes, see <see cref="TextExtensions"/>.</remarks>
public static class TypedExtensions
{
    /// <summary>Deserializes the content of any message or job, with the settings of its bus.</summary>
    /// <exception cref="RequestFailedException">The message is an answer that reports a failure.</exception>
    /// <exception cref="InvalidMessageException">The message has an error, or is not such a value.</exception>
    public static T GetValue<T>(this ReceivedMessage message) => Values.Get<T>(message, type: null);

    /// <summary>Deserializes the content of any message or job, or returns false with the reason.</summary>
    public static bool TryGetValue<T>(
        this ReceivedMessage message, [MaybeNullWhen(false)] out T value, [NotNullWhen(false)] out MessageError? error)
    {
        ArgumentNullException.ThrowIfNull(message);
        error = Values.Read(message, out value);
#pragma warning disable CS8762 // Read sets the value whenever it returns no error.
        return error is null;
#pragma warning restore CS8762
    }

    /// <summary>Serializes a value and publishes it in parts, because it may exceed the limit of one message.</summary>
    /// <remarks>Typed readers accept up to <see cref="BusOptions.LargeValueBytesMax"/>.</remarks>
    public static async Task<PublishedMessage> PublishLargeAsync<T>(
        this MessageBus bus, string topic, T value, SendOptions? options = null, CancellationToken cancellationToken = default)
        where T : notnull
    {
        Message message = MessageOf(bus, value);
        using MemoryStream content = new(message.Payload.ToArray(), writable: false);
        return await bus.PublishPartsAsync(new Topic(topic), content, message with { Payload = default }, options, null, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Serializes a value and puts it into a client's inbox.</summary>
    /// <exception cref="PolicyException">There is no such client, or it has no private inbox.</exception>
    /// <exception cref="ReplyTimeoutException">The recipient did not accept the message in time.</exception>
    public static Task<SendResult> SendAsync<T>(
        this MessageBus bus, string recipient, T value, SendOptions? options = null, CancellationToken cancellationToken = default)
        where T : notnull => bus.SendAsync(recipient, MessageOf(bus, value), options, cancellationToken);

    /// <summary>Reads this client's inbox and deserializes each message.</summary>
    /// <remarks>A message of another type has an <see cref="ReceivedMessage.Error"/>, and is not confirmed to a waiting sender.</remarks>
    /// <exception cref="PolicyException">This client has no private inbox.</exception>
    public static IAsyncEnumerable<ReceivedMessage<T>> ReadInboxAsync<T>(
        this MessageBus bus, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        return bus.ReadInboxAsync(options, cancellationToken).Select(ReceivedMessage<T>.Of);
    }

    /// <summary>Sends a request to a client's inbox, and returns the value of that client's answer.</summary>
    /// <exception cref="PolicyException">The recipient has no private inbox, or this client has no private reply topic.</exception>
    /// <exception cref="ReplyTimeoutException">No answer came in time.</exception>
    /// <exception cref="RequestFailedException">The answer reports a failure.</exception>
    /// <exception cref="InvalidMessageException">The answer is not such a value.</exception>
    public static async Task<TAnswer> RequestAsync<TRequest, TAnswer>(
        this MessageBus bus, string recipient, TRequest request, TimeSpan timeout, SendOptions? options = null,
        CancellationToken cancellationToken = default)
        where TRequest : notnull =>
        (await bus.RequestAsync(recipient, MessageOf(bus, request), timeout, options, cancellationToken).ConfigureAwait(false))
            .GetValue<TAnswer>();

    /// <summary>Sends a request to a service, and returns the value that <see cref="Service.Matching"/> responders give.</summary>
    /// <remarks>Answers match if their bytes are equal, so the responders must serialize alike.</remarks>
    /// <exception cref="PolicyException">A responder may not read the topic, or this client has no private reply topic.</exception>
    /// <exception cref="ReplyTimeoutException">Too few answers came in time.</exception>
    /// <exception cref="NoAgreementException">The answers differ too much.</exception>
    /// <exception cref="RequestFailedException">The answer reports a failure.</exception>
    /// <exception cref="InvalidMessageException">The answer is not such a value.</exception>
    public static async Task<TAnswer> RequestAsync<TRequest, TAnswer>(
        this MessageBus bus, Service service, TRequest request, TimeSpan timeout, SendOptions? options = null,
        CancellationToken cancellationToken = default)
        where TRequest : notnull =>
        (await bus.RequestAsync(service, MessageOf(bus, request), timeout, options, cancellationToken).ConfigureAwait(false))
            .GetValue<TAnswer>();

    /// <summary>Sends a request to a service and yields each responder's first answer, until all have answered or the time is over.</summary>
    /// <remarks>An answer that reports a failure has the error <see cref="MessageErrorKind.RequestFailed"/>.</remarks>
    /// <exception cref="PolicyException">A responder may not read the topic, or this client has no private reply topic.</exception>
    public static IAsyncEnumerable<ReceivedMessage<TAnswer>> RequestManyAsync<TRequest, TAnswer>(
        this MessageBus bus, Service service, TRequest request, TimeSpan timeout, SendOptions? options = null,
        CancellationToken cancellationToken = default)
        where TRequest : notnull =>
        bus.RequestManyAsync(service, MessageOf(bus, request), timeout, options, cancellationToken).Select(ReceivedMessage<TAnswer>.Of);

    /// <summary>Yields the requests that have not expired, with their values.</summary>
    /// <remarks>Answer one that has an <see cref="ReceivedMessage.Error"/> with <see cref="ReceivedMessage.ReplyWithFailureAsync"/>.</remarks>
    /// <param name="bus">The bus.</param>
    /// <param name="topic">The service's topic, or null for this client's inbox.</param>
    /// <param name="options">The cursor is named <c>serve</c> unless these name another.</param>
    /// <param name="cancellationToken">Ends the loop.</param>
    public static IAsyncEnumerable<ReceivedMessage<T>> ServeAsync<T>(
        this MessageBus bus, string? topic = null, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        return bus.ServeAsync(topic, options, cancellationToken).Select(ReceivedMessage<T>.Of);
    }

    /// <summary>Answers a request with a value, and acknowledges it once the answer is certified.</summary>
    /// <exception cref="InvalidOperationException">This is not a request.</exception>
    /// <exception cref="PolicyException">The sender has no private reply topic. The request is not acknowledged.</exception>
    public static Task ReplyAsync<T>(this ReceivedMessage request, T answer, CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(request);
        return request.ReplyAsync(MessageOf(request.Bus, answer), cancellationToken);
    }

    private static Message MessageOf<T>(MessageBus bus, T value)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentNullException.ThrowIfNull(value);
        return value is Message message ? message : Values.Write(bus, value);
    }
}
