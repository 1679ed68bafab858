using Bft.Crypto;

namespace Bft.Storage;

/// <summary>S2: how long a witness keeps what is certified in a topic. A node's own choice: witnesses may differ.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RetentionPolicy
{
    /// <summary>Keeps everything.</summary>
    public static RetentionPolicy KeepAll { get; } = new();

    /// <summary>Most body bytes of the topic's certified batches, over all its streams; the oldest go first. <value>Default: no limit.</value></summary>
    public long? Bytes { get; init; }

    /// <summary>D8: whether even the newest batch goes if it exceeds <see cref="Bytes"/>.</summary>
    internal bool IsStrict { get; init; }

    /// <summary>D8: if it is set, <see cref="Bytes"/> counts and deletes only the streams of these publishers.</summary>
    internal IReadOnlySet<PublicKey>? Only { get; init; }

    /// <summary>How long a certified body is kept. <value>Default: for ever.</value></summary>
    public TimeSpan? Age { get; init; }

    /// <summary>How long statements and certificates are kept after their bodies went; at least <see cref="Age"/>. They go in parts, up to a sixteenth of it later. <value>Default: for ever.</value></summary>
    public TimeSpan? HistoryAge { get; init; }
}
