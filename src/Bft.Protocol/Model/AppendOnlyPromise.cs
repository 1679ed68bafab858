namespace Bft.Protocol.Model;

/// <summary>An owner's promise, which it cannot take back, that a topic's messages are not purged or deleted early.</summary>
/// <param name="FirstCounter">It holds for the streams whose incarnation counter is at least this one.</param>
/// <param name="Age">How long it holds for each message, or null if it holds for ever.</param>
public sealed record AppendOnlyPromise(ulong FirstCounter, TimeSpan? Age)
{
    /// <summary>A1: the counter of a promise's first record, which rules out no purge that was prepared before it.</summary>
    internal const ulong Unconfirmed = Sequence.MaxValue;

    internal bool IsConfirmed => FirstCounter != Unconfirmed;

    /// <summary>The age as a head has it, in which a higher number promises more.</summary>
    internal ulong Seconds => Age is { } age ? (ulong)Math.Ceiling(age.TotalSeconds) : ulong.MaxValue;

    /// <summary>Tells whether the promise holds for a stream of its topic.</summary>
    public bool Covers(Incarnation incarnation) => incarnation.Counter >= FirstCounter;

    internal static AppendOnlyPromise? Of(ulong firstCounter, ulong seconds) => seconds == 0
        ? null
        : new AppendOnlyPromise(firstCounter, seconds == ulong.MaxValue ? null : TimeSpan.FromSeconds((long)seconds));

    /// <summary>Returns what two promises for one topic say together.</summary>
    internal AppendOnlyPromise And(AppendOnlyPromise? other) =>
        other is null ? this : Of(Math.Min(FirstCounter, other.FirstCounter), Math.Max(Seconds, other.Seconds))!;
}
