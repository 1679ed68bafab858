using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>R12: stops a reader with a saved position before it passes batches that it has not read.</summary>
/// <remarks>
/// The position is a durable cursor, or one that the application keeps and gives as the start. A cursor records the gaps
/// that it may pass: those that were there when it began, and those that somebody has accepted since. The application's
/// own position cannot say that, so it guards only the streams in which the reader is past the beginning.
/// </remarks>
internal sealed class PositionGuard(Topic topic, SubscriptionOptions options, CursorStore? cursor)
{
    private readonly HashSet<StreamId> _read = []; // bound: the topic's streams
    private SubscriptionException? _stop;
    private bool _hasToldStop;

    /// <summary>Whether nothing more may be delivered.</summary>
    public bool IsStopped => _stop is not null;

    public bool IsOn => !options.AllowGaps && (cursor is not null || options.StartAt is not null || options.StartAtPosition is not null);

    /// <summary>A position within an order does not say which streams the reader has begun, so it counts for all.</summary>
    private bool IsAtBeginning => options.From == StartFrom.Earliest && (options.StartAtPosition ?? default) == default;

    /// <summary>Returns the reason for a stop, the first time that it is asked after one.</summary>
    public SubscriptionException? TakeNewStop()
    {
        SubscriptionException? news = _hasToldStop ? null : _stop;
        _hasToldStop = IsStopped;
        return news;
    }

    public void OnDelivered(StreamId stream)
    {
        if (IsOn)
        {
            _read.Add(stream);
        }
    }

    /// <param name="gap">What the reader is about to skip.</param>
    /// <param name="restores">How many restores the operators have declared.</param>
    public void OnGap(SlotsSkipped gap, int restores)
    {
        if (IsOn && !IsAccepted(gap, restores))
        {
            _stop ??= new CursorGapException(topic, options.CursorName, gap);
        }
        else if (!IsStopped)
        {
            // Nothing is committed in a stream that is deleted to its end, so the next run meets the same gap.
            cursor?.AcceptGap(gap.Stream, gap.Floor);
        }
    }

    /// <summary>M3: the batches still exist, so a cursor accepts them only when it is told to.</summary>
    public void OnWithheld(SlotsSkipped gap)
    {
        if (IsOn && !(cursor is null ? IsAccepted(gap, restores: 0) : gap.Floor <= cursor.AcceptedWithheldOf(gap.Stream)))
        {
            _stop ??= new CursorGapException(topic, options.CursorName, gap);
        }
    }

    /// <summary>R10: the witnesses lack batches that the reader has passed, in streams that can grow into those slots.</summary>
    public void OnAhead(IReadOnlyList<Slot> batches)
    {
        if (IsOn && batches.Count > 0)
        {
            _stop ??= new CursorAheadException(topic, options.CursorName, batches);
        }
    }

    private bool IsAccepted(SlotsSkipped gap, int restores)
    {
        if (cursor is null)
        {
            return !_read.Contains(gap.Stream) && IsAtBeginning && (options.StartAt?.PositionOf(gap.Stream) ?? default) == default;
        }

#if PLANTED
        if (Crypto.Planted.Is("cursor-passes-second-gap") && !cursor.AcceptedFloorOf(gap.Stream).IsFirst)
        {
            return true;
        }
#endif

        // Retention goes on while a new cursor looks for the oldest batch that is kept.
        bool isBeforeStart = _read.Count == 0
            && (gap.IsOfOrder ? cursor.IsNew && IsAtBeginning : gap.Floor <= cursor.EndWhenBegun?.PositionOf(gap.Stream).Next);
        return isBeforeStart || gap.Floor <= cursor.AcceptedFloorOf(gap.Stream) || (gap.IsLost && restores <= cursor.AcceptedRestores);
    }
}
