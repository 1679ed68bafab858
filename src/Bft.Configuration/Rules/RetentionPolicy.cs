using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>S2: how long a witness keeps what is certified in a topic. A node's own choice: witnesses may differ.</summary>
internal sealed record RetentionPolicy
{
    /// <summary>A witness stores the time of a batch in steps of this size.</summary>
    public const long ClockStepMs = 1000;

    /// <summary>Keeps everything.</summary>
    public static RetentionPolicy KeepAll { get; } = new();

    /// <summary>Most body bytes of the topic's certified batches, over all its streams; the oldest go first. <value>Default: no limit.</value></summary>
    public long? Bytes { get; init; }

    /// <summary>D8: if it is set, these limits apply in place of <see cref="Bytes"/>. There is at least one.</summary>
    internal IEnumerable<ByteLimit>? Limits { get; init; }

    /// <summary>How long a certified body is kept. <value>Default: for ever.</value></summary>
    public TimeSpan? Age { get; init; }

    /// <summary>How long statements and certificates are kept after their bodies went; at least <see cref="Age"/>. They go in parts, up to a sixteenth of it later. <value>Default: for ever.</value></summary>
    public TimeSpan? HistoryAge { get; init; }

    /// <summary>A3: makes a policy differ from the one before a promise, even if that kept everything and only a share deleted from it.</summary>
    internal bool IsPromised { get; init; }

    /// <summary>U3: nothing is deleted that one of these may need.</summary>
    internal IReadOnlyList<string> Consumers { get; init; } = [];

    /// <summary>Whether anything is ever deleted under this policy.</summary>
    internal bool MayDelete => IsPromised ? Age is not null : this != KeepAll;

    /// <summary>A1: returns this policy, with all that a promise adds to it.</summary>
    internal RetentionPolicy Keeping(AppendOnlyPromise? promise)
    {
        if (promise is null)
        {
            return this;
        }

        // A batch can be newer than its stored time by a step of the clock.
        TimeSpan? promised = promise.Age + TimeSpan.FromMilliseconds(ClockStepMs);
        TimeSpan? age = Age is null || Age > promised ? Age : promised;

        // History goes only after its bodies. An age that can never apply would make an idle witness record its clock for ever.
        return this with { IsPromised = true, Bytes = null, Age = age, HistoryAge = age is null ? null : HistoryAge };
    }
}

/// <summary>A limit on the bodies in one topic.</summary>
/// <param name="Bytes">The most bytes, or null for any number.</param>
/// <param name="Only">The publishers whose streams are counted and deleted, or null for all.</param>
internal sealed record ByteLimit(long? Bytes, IReadOnlySet<PublicKey>? Only = null);
