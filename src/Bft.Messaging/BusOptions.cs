using Bft.Client;

namespace Bft.Messaging;

/// <summary>The settings of a <see cref="MessageBus"/>.</summary>
public sealed record BusOptions
{
    /// <summary>Converts typed messages.</summary>
    /// <value>The default is null, which uses Protobuf for generated Protobuf classes and JSON for all other types.</value>
    public IMessageSerializer? Serializer { get; init; }

    /// <summary>The options of the publishers that the bus opens, one for each topic.</summary>
    public PublisherOptions Publishing { get; init; } = PublisherOptions.Default;

    /// <summary>Is told of a message that wants an answer, but whose sender has no private reply topic in cluster.yaml.</summary>
    /// <remarks>It is called on the reading task, and must not throw.</remarks>
    public Action<ReceivedMessage, PolicyException>? OnUnanswerable { get; init; }

    /// <summary>The folder of this client's private encryption keys. Back it up, because messages do not open without it.</summary>
    /// <value>The default is <c>encryption-keys</c> in the client's data directory.</value>
    public string? KeyDirectory { get; init; }

    /// <summary>The most disk space that one reader gives to one sender's large messages while it assembles them.</summary>
    /// <value>The default is 4 GiB.</value>
    public long SpoolBytesPerSenderMax { get; init; } = 4L << 30;

    /// <summary>The clock for the time and expiry of messages.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    internal IMessageSerializer SerializerFor<T>() => Serializer
        ?? (typeof(Google.Protobuf.IMessage).IsAssignableFrom(typeof(T)) ? ProtobufMessageSerializer.Default : JsonMessageSerializer.Default);
}
