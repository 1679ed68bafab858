namespace Bft.Messaging;

/// <summary>The options and limits of one member. The simulator makes the limits small, so that it reaches them.</summary>
/// <param name="MaxAckPending">The most jobs that the member's worker holds.</param>
/// <param name="MaxDeliver">The deliveries after which a job becomes a dead letter.</param>
/// <param name="AckWaitMs">The time after which a delivery has overrun, or null for never.</param>
/// <param name="AwaitsHandlers">Whether a delivery that has overrun goes on until the host ends it.</param>
internal sealed record QueueSettings(int MaxAckPending, int MaxDeliver, long? AckWaitMs, bool AwaitsHandlers)
{
    public const int UsualOpenMax = 250_000;

    /// <summary>Whether there may be other members.</summary>
    public bool IsGroup { get; init; }

    /// <summary>The most open jobs of one sender, without those that it has delayed. See <see cref="JobShares"/>.</summary>
    public int OpenMax { get; init; } = UsualOpenMax;

    /// <summary>The most jobs of one sender that it has delayed.</summary>
    public int DelayedMax { get; init; } = 2_000_000;

    /// <summary>Names the sender of a stream that has been read. All streams of one key must have the same sender.</summary>
    public Func<StreamKey, string> SenderOf { get; init; } = _ => "";

    /// <summary>Returns the hash of the key in a job's content, or 0.</summary>
    public Func<object, ulong> KeyOf { get; init; } = _ => 0;

    /// <inheritdoc cref="ConsumeOptions.DuplicateWindow"/>
    public int DuplicateWindow { get; init; }

    /// <summary>A leader reads ahead until at most this many jobs could run.</summary>
    public int ReadyMax { get; init; } = 16_384;

    /// <summary>The limit of the content that is kept. A third of it bounds reading ahead, the jobs that are about to leave, and one fetch.</summary>
    public long CacheBytesMax { get; init; } = 48 << 20;

    /// <summary>The longest payload of a message in the group's topic.</summary>
    public int PayloadBytesMax { get; init; } = int.MaxValue;

    public GroupRetention Retention { get; init; }

    /// <inheritdoc cref="ConsumeOptions.IsolateSuspects"/>
    public bool IsolatesSuspects { get; init; } = true;

    /// <inheritdoc cref="ConsumeOptions.Subjects"/>
    public IReadOnlyList<string>? Subjects { get; init; }

    /// <inheritdoc cref="ConsumeOptions.AllowGaps"/>
    public bool AllowsGaps { get; init; }

    /// <summary>What a job that is fetched without its neighbours may keep in memory beside its own bytes.</summary>
    public int NeighbourBytes { get; init; }

    public long ShareBytes => CacheBytesMax / 3;
}
