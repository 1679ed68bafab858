using Bft.Client;

namespace Bft.Messaging;

/// <summary>The settings of a <see cref="MessageBus"/>.</summary>
public sealed record BusOptions
{
    /// <summary>Converts typed messages.</summary>
    /// <value>The default is null, which uses Protobuf for generated Protobuf classes and JSON for all other types.</value>
    public IMessageSerializer? Serializer { get; init; }

    /// <summary>Whether a JSON payload is an error if it lacks any member of its type, or has null for one that is not nullable.</summary>
    /// <remarks>A member that the serializer itself would leave out may be missing. Other formats are not affected.</remarks>
    /// <value>The default is false, so that a type can gain members while old messages are still read.</value>
    public bool RequireAllMembers { get; init; }

    /// <summary>The largest content of a large message that is read into memory to be deserialized. More is an error.</summary>
    /// <value>From 0 to 1 GiB. The default is 64 MiB.</value>
    public int LargeValueBytesMax { get; init; } = 64 << 20;

    /// <summary>The options of the publishers that the bus opens, one for each topic.</summary>
    public PublisherOptions Publishing { get; init; } = PublisherOptions.Default;

    /// <summary>Is told of a message that wants an answer, but whose sender has no private reply topic that takes it.</summary>
    /// <remarks>It is called on the reading task, and must not throw.</remarks>
    public Action<ReceivedMessage, PolicyException>? OnUnanswerable { get; init; }

    /// <summary>Is told of each message that the bus skips, and of a consumer that is held up.</summary>
    /// <remarks>It is called on any thread, and must not block or throw.</remarks>
    public Action<BusNotice>? OnNotice { get; init; }

    /// <summary>The folder of this client's private encryption keys. Back it up, because messages do not open without it.</summary>
    /// <value>The default is <c>encryption-keys</c> in the client's data directory.</value>
    public string? KeyDirectory { get; init; }

    /// <summary>The most disk space that one reader gives to one sender's large messages while it assembles them.</summary>
    /// <remarks>All clients of another organisation are one sender.</remarks>
    /// <value>The default is 4 GiB.</value>
    public long SpoolBytesPerSenderMax { get; init; } = 4L << 30;

    /// <summary>Lets this bus write a table with an age limit, although it may not read the topic.</summary>
    /// <remarks>
    /// The bus publishes its values again before they are deleted, and cannot see whether another process with its key has
    /// replaced them. Set it only if no other process writes the same keys with this identity.
    /// </remarks>
    /// <value>The default is false.</value>
    public bool AllowStaleTableValues { get; init; }

    /// <summary>The clock for the time and expiry of messages.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>What one table keeps of another organisation. A single publisher's values and candidates fit.</summary>
    internal long TableBytesPerOrganisationMax { get; init; } = 2 * MessageBus.TableBytesPerPublisherMax;

    /// <summary>The same for the topic <c>keys</c>. The history of the encryption keys may take as much again.</summary>
    internal long KeyBytesPerOrganisationMax { get; init; } = 64 << 20;

    /// <summary>How many ids a reader keeps of another organisation, unless four whole windows are more.</summary>
    internal int IdsPerOrganisation { get; init; } = 1_000_000;

    internal static BusOptions Checked(BusOptions? options) =>
        options?.Publishing.WhyIllegal() is { } reason ? throw new ArgumentException(reason, nameof(options))
        : options?.LargeValueBytesMax is < 0 or > 1 << 30 ? throw new ArgumentException("LargeValueBytesMax must be from 0 to 1 GiB.", nameof(options))
        : options ?? new BusOptions();

    internal IMessageSerializer SerializerFor<T>() => Serializer
        ?? (typeof(Google.Protobuf.IMessage).IsAssignableFrom(typeof(T)) ? ProtobufMessageSerializer.Default : JsonMessageSerializer.Default);
}
