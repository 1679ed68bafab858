using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Messaging;

/// <summary>Where and when a value was written. This is all that decides which of two values is the newer.</summary>
/// <param name="Publisher">The key that signed it.</param>
/// <param name="Incarnation">Its stream among those of the publisher.</param>
/// <param name="Sequence">Its batch in the stream.</param>
/// <param name="Index">Its position in the batch.</param>
/// <param name="TimeMs">The time that the publisher claims, if any.</param>
/// <param name="IsRepeat">Whether it was first written in an abandoned stream, and so may be older than its position says.</param>
internal readonly record struct Write(PublicKey Publisher, Incarnation Incarnation, Sequence Sequence, int Index, long? TimeMs, bool IsRepeat = false)
{
    /// <summary>A time counts only from this long before it has come, so a clock that is ahead cannot hold a key for longer.</summary>
    public const long AheadMaxMs = 60_000;

    /// <summary>When its stream began. Witnesses accept no stream that begins more than a day ahead of their clocks.</summary>
    public long StartMs => Incarnation.TimeOf(Incarnation.Counter);

    public static Write Of(in Delivery delivery, Envelope envelope) => new(
        delivery.Publisher, delivery.Incarnation, delivery.Sequence, delivery.Position, envelope.Time?.ToUnixTimeMilliseconds(), delivery.IsPossibleRepeat);

    /// <summary>Returns where a write stands in the topic's order. A round's copy keeps the place of its original.</summary>
    /// <returns>The default for a write from before the order, or without one. Its time then decides.</returns>
    public static OrderPosition PlaceOf(in Delivery delivery, Envelope envelope)
    {
        if (delivery.OrderPosition is not { } position || delivery.Batch.Placement!.IsInFirstCut)
        {
            return default;
        }

        return envelope.CopyOf is { } original && original < position ? original : position;
    }

    /// <summary>Returns the time that counts: the claimed one, or else the start of the stream, or else none.</summary>
    public long TimeAt(long nowMs) => TimeMs <= nowMs + AheadMaxMs ? TimeMs.Value : StartMs <= nowMs + AheadMaxMs ? StartMs : -1;

    /// <summary>Orders writes of which neither is known to follow the other. The greatest is the newest.</summary>
    public (long, long, Incarnation, PublicKey, Sequence, int) RankAt(long nowMs) =>
        (TimeAt(nowMs), TimeMs ?? StartMs, Incarnation, Publisher, Sequence, Index);

    /// <summary>Returns when the rank changes next, or <see cref="long.MaxValue"/> if it never does.</summary>
    public long RankChangesAt(long nowMs) =>
        TimeMs <= nowMs + AheadMaxMs ? long.MaxValue : Math.Min(Due(TimeMs, nowMs), Due(StartMs, nowMs));

    private static long Due(long? timeMs, long nowMs) => timeMs - AheadMaxMs is { } due && due > nowMs ? due : long.MaxValue;
}
