using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Orders;

/// <summary>O13: checks one reading that begins at positions in the streams. It must get all that a reader without the order would.</summary>
internal sealed class CursorLedger(OrdersRun run, Cursor start)
{
    private readonly Dictionary<StreamId, int> _next = start.Positions.ToDictionary(at => at.Key, at => (int)at.Value.Next.Value);
    private long _lastPosition = -1;

    public void OnBatch(Slot slot, long? position)
    {
        StoredStream stream = StreamOf(slot.Stream);
        RequireNext(stream, slot.Sequence);
        _next[slot.Stream] = (int)slot.Sequence.Value + 1;
        long? given = run.Ledger.PositionOf(slot);
        if (position is not null)
        {
            if (position != given || position <= _lastPosition)
            {
                run.Ledger.Fail("one-order", $"A cursor got {slot} as the position {position}, after {_lastPosition}. The order has it at {given}.");
            }

            _lastPosition = position.Value;
            return;
        }

        run.Ledger.Unplaced++;

        // O7: after a restore, a reader cannot tell whether the last batches of closed streams still wait for their cut.
        bool isLost = run.Topic.IsClosed(stream) || run.Topic.IsPurged(stream) || (given is not null && !run.Ledger.IsProvable(given.Value));
        if (!isLost)
        {
            run.Ledger.Fail("whole-order", $"A cursor got {slot} without a position, although {(given is null ? "that is to come" : $"{given} is kept")}.");
        }
    }

    public void OnGap(SlotsSkipped gap)
    {
        StoredStream stream = StreamOf(gap.Stream);
        RequireNext(stream, gap.First);
        _next[gap.Stream] = (int)gap.Floor.Value;
        if (Enumerable.Range((int)gap.First.Value, (int)(gap.Floor.Value - gap.First.Value)).Any(slot => run.Topic.IsKept(stream, slot)))
        {
            run.Ledger.Fail("whole-order", $"A cursor skipped the slots {gap.First} to {gap.Floor.Preceding} of the stream {stream.Number}, which are kept.");
        }
    }

    /// <summary>Tells whether all that is kept has come.</summary>
    public bool HasAll() => run.Topic.Streams.TrueForAll(stream =>
        !run.Topic.IsKept(stream, stream.Batches.Count - 1) || _next.GetValueOrDefault(stream.Header.Id) >= stream.Batches.Count);

    public void OnEnded(Cursor head)
    {
        foreach ((StreamId id, CursorPosition end) in head.Positions)
        {
            if (_next.GetValueOrDefault(id) < (int)end.Next.Value && !run.Topic.IsPurged(StreamOf(id)))
            {
                run.Ledger.Fail("whole-order", $"A cursor ended before the slot {end.Next.Preceding} of the stream {StreamOf(id).Number}.");
            }
        }
    }

    private StoredStream StreamOf(StreamId id) => run.Topic.Streams.Find(stream => stream.Header.Id == id)!;

    private void RequireNext(StoredStream stream, Sequence slot)
    {
        int expected = _next.GetValueOrDefault(stream.Header.Id);
        if ((int)slot.Value != expected && !run.Topic.IsPurged(stream))
        {
            run.Ledger.Fail("whole-order", $"A cursor at the slot {expected} of the stream {stream.Number} went on at {slot}.");
        }
    }
}
