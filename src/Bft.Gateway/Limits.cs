using Bft.Configuration;

namespace Bft.Gateway;

/// <summary>The bounds on what clients can make a gateway hold. docs/reference/gateway.md lists them.</summary>
internal sealed record Limits
{
    public const int NameLength = 255;
    public const int TopicAliases = 256;
    public const int ConnectBytes = 128 * KiB;

    /// <summary>A topic and a subject of the greatest length, with the slash between them.</summary>
    public const int FilterBytes = 511;

    /// <summary>The unacknowledged messages of one connection, in each direction.</summary>
    public const int InFlight = 4096;
    public const int InFlightBytes = 4 * MiB;
    public const int SharedInFlight = 64;

    /// <summary>What each connection may hold of any shared memory, however much the others have taken.</summary>
    public const int GuaranteedBytes = 32 * KiB;

    public const int UsualIndexBytes = 256 * MiB;

    /// <summary>What a message counts for beside its content.</summary>
    public const int MessageOverhead = 256;

    /// <summary>A smaller heap lowers the limits.</summary>
    public const long UsualHeapBytes = 1536L * MiB;

    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    private static readonly Setting[] Settings =
    [
        new("topics", (limits, value) => limits with { Topics = (int)value }),
        new("connections", (limits, value) => limits with { Connections = (int)value }),
        new("sessions", (limits, value) => limits with { Sessions = (int)value }),
        new("subscriptions", (limits, value) => limits with { Subscriptions = (int)value }),
        new("session-subscriptions", (limits, value) => limits with { SessionSubscriptions = (int)value }),
        new("cursors", (limits, value) => limits with { Cursors = (int)value }),
        new("queues", (limits, value) => limits with { Queues = (int)value }),
        new("public-readers", (limits, value) => limits with { PublicReaders = (int)value }),
        new("public-per-address", (limits, value) => limits with { PublicPerAddress = (int)value }),
        new("packet-bytes", (limits, value) => limits with { PacketBytes = (int)value, _isPacketBytesSet = true }, KiB, 64 * MiB),
        new("message-bytes", (limits, value) => limits with { MessageBytes = (int)value }, KiB, 512 * MiB),
        new("queued-bytes", (limits, value) => limits with { QueuedBytes = value }, KiB, 1L << 40),
        new("unacked", (limits, value) => limits with { Unacked = (int)value }),
        new("dead-letter-copies", (limits, value) => limits with { DeadLetterCopies = (int)value }),
        new("cached-bytes", (limits, value) => limits with { CachedBytes = value }, KiB, 1L << 40),
        new("index-bytes", (limits, value) => limits with { IndexBytes = value }, 64 * KiB, 1L << 40),
        new("declared-bytes", (limits, value) => limits with { DeclaredBytes = value }, KiB, 1L << 40),
        new("retained-bytes", (limits, value) => limits with { RetainedBytes = value }, KiB, 1L << 40),
    ];

    private bool _isPacketBytesSet;

    public static string Names => string.Join(", ", Settings.Select(setting => setting.Name));

    /// <summary>The part of their usual sizes that the buffers get.</summary>
    public double BufferShare { get; private init; } = 1;

    /// <summary>The messages that wait for their certificates.</summary>
    public long PublishBytes => Scaled(64 * MiB);

    /// <summary>The packets and bodies that are being received.</summary>
    public long UploadBytes => Scaled(128 * MiB);

    /// <summary>The recent messages of all topics, from which event streams that keep up are served.</summary>
    public long RecentBytes => Scaled(32 * MiB);

    public int Topics { get; init; } = 10_000;

    /// <summary>The connections on each address.</summary>
    public int Connections { get; init; } = 50_000;

    public int Sessions { get; init; } = 100_000;

    public int Subscriptions { get; init; } = 1_000_000;

    public int SessionSubscriptions { get; init; } = 10_000;

    public int Cursors { get; init; } = 100_000;

    /// <summary>The work queues that are open at one time. Each takes several of the key's calls at a witness.</summary>
    public int Queues { get; init; } = 8;

    /// <summary>The open requests for the proofs of public topics.</summary>
    public int PublicReaders { get; init; } = 1000;

    /// <summary>Those of one address, which may also begin so many a second.</summary>
    public int PublicPerAddress { get; init; } = 16;

    public int PacketBytes { get; init; } = 2 * MiB;

    /// <summary>The body of an AMQP message. Operators limited that with packet-bytes before this limit existed.</summary>
    public int MessageBytes { get => field > 0 ? field : _isPacketBytesSet ? PacketBytes : 16 * MiB; init; }

    /// <summary>The messages that wait for all MQTT sessions. Further ones wait at the witnesses.</summary>
    public long QueuedBytes { get; init; } = 128 * MiB;

    public long RetainedBytes { get; init; } = 256 * MiB;

    /// <summary>The AMQP messages that all consumers have and have not acknowledged.</summary>
    public int Unacked { get; init; } = 500_000;

    /// <summary>The copies into which AMQP queues may multiply one dead letter by passing it on to each other.</summary>
    public int DeadLetterCopies { get; init; } = 10_000;

    /// <summary>The new messages that AMQP queues keep in memory. As much again may be fetched ahead of consumers.</summary>
    public long CachedBytes { get; init; } = 32 * MiB;

    /// <summary>The positions of the messages in all AMQP queues.</summary>
    public long IndexBytes { get; init; } = UsualIndexBytes;

    /// <summary>All AMQP exchanges, queues and bindings.</summary>
    public long DeclaredBytes { get; init; } = 128 * MiB;

    /// <summary>The positions to which the ids of events can refer.</summary>
    public int EventIdPositions { get; init; } = 250_000;

    /// <summary>The size of a state that leaves MQTT and HTTP clients room for all that these limits allow.</summary>
    public long StateBytes => Math.Max(8 * RetainedBytes, 16 * QueuedBytes);

    /// <summary>Returns the default limits of a process with such a heap.</summary>
    /// <remarks>A smaller buffer only costs speed. The limits of the state make clients fail, so they stay as high as they can.</remarks>
    public static Limits For(long heapBytes)
    {
        Limits usual = new() { BufferShare = Math.Min(1, (double)heapBytes / UsualHeapBytes) };
        return usual with
        {
            QueuedBytes = usual.Scaled(usual.QueuedBytes),
            CachedBytes = usual.Scaled(usual.CachedBytes),
            RetainedBytes = Math.Min(usual.RetainedBytes, heapBytes / 3),
            IndexBytes = Math.Min(usual.IndexBytes, heapBytes / 3),
            DeclaredBytes = Math.Min(usual.DeclaredBytes, heapBytes / 3),
        };
    }

    /// <summary>Returns what a buffer of this usual size gets.</summary>
    public long Scaled(long usual) => (long)Math.Ceiling(usual * BufferShare);

    /// <summary>Applies a setting such as connections=1000.</summary>
    /// <exception cref="FormatException">The name is unknown, or the value is invalid.</exception>
    public Limits With(string text)
    {
        string[] parts = text.Split('=', 2, StringSplitOptions.TrimEntries);
        Setting setting = Array.Find(Settings, known => parts.Length == 2 && known.Name == parts[0])
            ?? throw new FormatException($"'{text}' names no limit. Write NAME=VALUE with one of these names: {Names}.");
        bool isSize = setting.Name.EndsWith("-bytes", StringComparison.Ordinal);
        long? value = isSize ? Quantity.Bytes(parts[1]) : Quantity.Count(parts[1]);
        return value >= setting.Min && value <= setting.Max
            ? setting.Apply(this, value.Value)
            : throw new FormatException(FormattableString.Invariant(
                $"{setting.Name} must be a {(isSize ? "size such as 8MiB," : "number")} from {setting.Min:N0} to {setting.Max:N0}."));
    }

    private sealed record Setting(string Name, Func<Limits, long, Limits> Apply, long Min = 1, long Max = 100_000_000);
}
