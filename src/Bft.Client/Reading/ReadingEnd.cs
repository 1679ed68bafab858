using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Decides which batches lie before a subscription's end, and when all of them have come.</summary>
internal sealed class ReadingEnd
{
    private readonly Cursor _start;
    private readonly Cursor _end;
    private readonly HashSet<StreamId> _behind; // bound: the end's streams

    public ReadingEnd(Cursor start, Cursor end)
    {
        (_start, _end) = (start.Copy(), end.Copy());
        _behind = [.. end.Positions.Where(stream => IsBehind(start.PositionOf(stream.Key), stream.Value)).Select(stream => stream.Key)];
    }

    public bool IsReached => _behind.Count == 0;

    /// <summary>X6: a link to a stream up to this counter counts as delivered.</summary>
    public ulong? PurgedUpTo { get; set; }

    /// <summary>Returns whether the batch is to be delivered.</summary>
    public bool Admit(BatchStatement batch)
    {
        StreamHeader stream = batch.Header;
        if (batch.Ancestor is { Kind: AncestorKind.Link } link && !(link.Incarnation.Counter <= PurgedUpTo)
            && new StreamHeader(stream.Cluster, stream.Publisher, stream.Topic, link.Incarnation).Id is var target
            && _end.PositionOf(target).Next <= link.Sequence && _start.PositionOf(target).Next <= link.Sequence)
        {
            // R2: the stream continues one whose last batches lie beyond the end, so it must not come before them.
            _end.Forget(stream.Id);
        }

        OnPassed(stream.Id, batch.Sequence.Following);
        return batch.Sequence < _end.PositionOf(stream.Id).Next;
    }

    public void OnPurged(Purge purge)
    {
        _behind.ExceptWith(purge.Streams);
        PurgedUpTo = purge.Counter;
    }

    public void OnSkipped(SlotsSkipped gap)
    {
        OnPassed(gap.Stream, gap.Floor);
        if (gap.IsLost)
        {
            // B6: a link to lost batches keeps no stream out.
            _start.Set(gap.Stream, new CursorPosition(gap.Floor));
        }
    }

    /// <summary>All batches of the stream below this one were delivered, or deleted by retention.</summary>
    public void OnPassed(StreamId stream, Sequence next)
    {
        if (next >= _end.PositionOf(stream).Next)
        {
            _behind.Remove(stream);
        }
    }

    /// <summary>R1: a reader whose last batch is not the end's last one reads on, and so finds the fork.</summary>
    private static bool IsBehind(CursorPosition start, CursorPosition end) => start.Next < end.Next
        || (start.Next == end.Next && start.MessagesTaken == 0 && start.Last != default && end.Last != default && start.Last != end.Last);
}
