namespace Bft.Gateway;

/// <summary>The bounds on what clients can make a gateway hold. docs/gateway.md lists them.</summary>
internal static class Limits
{
    /// <summary>Each topic takes three of the 128 calls that a key has at a witness, and each catch-up two.</summary>
    public const int Topics = 16;
    public const int CatchUps = 16;

    public const int Connections = 4096;
    public const int Sessions = 10_000;
    public const int SubscriptionsPerSession = 100;
    public const int SharedGroups = 1000;
    public const int Cursors = 10_000;
    public const int ClientIdLength = 255;
    public const int TopicAliases = 16;

    public const int PacketBytes = MiB;
    public const int ConnectBytes = 128 * 1024;

    /// <summary>The unacknowledged messages of one connection, in each direction.</summary>
    public const int InFlight = 4096;
    public const int DeliveryBytesPerConnection = 4 * MiB;
    public const int SharedInFlight = 64;
    public const int PublishBytesPerConnection = 4 * MiB;
    public const int PublishBytes = 64 * MiB;
    public const int HttpCalls = 256;

    /// <summary>The recent messages of all topics, from which readers that keep up are served.</summary>
    public const int RecentBytes = 32 * MiB;
    public const int RetainedBytesPerTopic = 16 * MiB;

    /// <summary>What a message counts for beside its content.</summary>
    public const int MessageOverhead = 256;

    private const int MiB = 1024 * 1024;
}
