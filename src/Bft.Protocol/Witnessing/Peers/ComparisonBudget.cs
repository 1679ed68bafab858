using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>How many acks are compared with others of their witness (C2): each costs a walk over a window in both directions, and a publisher that signs much for one slot makes many necessary.</summary>
/// <remarks>What is left out is made up for when there is time. It decides when a faulty witness is named, and nothing else.</remarks>
internal sealed class ComparisonBudget
{
    /// <summary>Unit: acks.</summary>
    private const int Max = 4096;

    /// <summary>Unit: acks.</summary>
    private const int PerTick = 32;

    private readonly Queue<KnownStream> _skipped = new(); // bound: streams, each once
    private readonly HashSet<KnownStream> _isSkipped = [];
    private int _left = Max;
    private KnownStream? _current; // one of them, from here on
    private Sequence _next;
    private ulong _end;

    public bool IsIdle => _current is null && _skipped.Count == 0;

    public bool TrySpend(KnownStream stream)
    {
        if (_left > 0)
        {
            _left--;
            return true;
        }

        if (_isSkipped.Add(stream))
        {
            _skipped.Enqueue(stream);
        }

        return false;
    }

    public void OnTick() => _left = Math.Min(Max, _left + PerTick);

    /// <summary>What is to be made up for next, slot by slot, whatever else is compared meanwhile; null when nothing is, or a stream is done.</summary>
    /// <param name="slots">Of each stream, from its stored tip on.</param>
    public (KnownStream Stream, Sequence Slot)? Next(int slots)
    {
        if (_current is null)
        {
            if (!_skipped.TryDequeue(out _current))
            {
                return null;
            }

            _isSkipped.Remove(_current);
            _next = _current.Witness.StoredEnd;
            _end = _next.Value + (ulong)slots;
        }

        Sequence slot = _next > _current.Witness.StoredEnd ? _next : _current.Witness.StoredEnd;
        _next = slot.Following;
        KnownStream? stream = _current.IsForgotten || slot.Value >= _end ? null : _current;
        _current = stream;
        return stream is null ? null : (stream, slot);
    }
}
