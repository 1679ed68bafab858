using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Sends and reads JSON values with generated metadata, in place of <see cref="BusOptions.Serializer"/>.</summary>
/// <remarks><see cref="JsonMessageSerializer.For"/> gives such metadata to all typed methods of a bus at once.</remarks>
public static class JsonTypeExtensions
{
    /// <summary>Serializes a value into a message, which any method of the bus can send.</summary>
    public static Message ToMessage<T>(this JsonTypeInfo<T> type, T value)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(type);
        ArgumentNullException.ThrowIfNull(value);
        return new Message(JsonSerializer.SerializeToUtf8Bytes(value, JsonFieldCheck.Checked(type)))
        {
            ContentType = JsonMessageSerializer.Default.ContentType,
        };
    }

    /// <summary>Serializes a value and publishes it.</summary>
    /// <inheritdoc cref="MessageBus.PublishAsync(string, Message, SendOptions?, CancellationToken)"/>
    public static Task<PublishedMessage> PublishAsync<T>(
        this MessageBus bus, string topic, T value, JsonTypeInfo<T> type, SendOptions? options = null,
        CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(bus);
        return bus.PublishAsync(topic, type.ToMessage(value), options, cancellationToken);
    }

    /// <inheritdoc cref="MessageBus.ReadAsync{T}"/>
    public static IAsyncEnumerable<ReceivedMessage<T>> ReadAsync<T>(
        this MessageBus bus, string topic, JsonTypeInfo<T> type, ReadOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentNullException.ThrowIfNull(type);
        JsonFieldCheck.Checked(type);
        return bus.ReadAsync(topic, options, cancellationToken).Select(message => ReceivedMessage<T>.Of(message, type));
    }

    /// <summary>Deserializes the content of any message or job.</summary>
    /// <inheritdoc cref="TypedExtensions.GetValue"/>
    public static T GetValue<T>(this ReceivedMessage message, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        return Values.Get(message, JsonFieldCheck.Checked(type));
    }
}
