using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>W7: acks that the peers are told a moment later, or not at all when what they are for is stored by then.</summary>
/// <remarks>
/// Where a batch is alone on its way, its publisher soon has a certificate, and hands it over (P5): one message for each witness, which saves it the acks and signatures of all its peers.
/// Where that comes too late again and again, acks leave at once for a while. Bound: the commits of two ticks.
/// </remarks>
internal sealed class DelayedAcks(BatchStore store)
{
    /// <summary>So many times in a row acks are held in vain before others leave at once: one late certificate says little.</summary>
    private const int VainMax = 3;

    /// <summary>Commits whose acks leave at once then.</summary>
    private const int AtOnceAfterVain = 100;

    private readonly List<AckBundle> _delayed = [];
    private AckBundle? _untold;
    private int _atOnce;
    private int _vain;
    private Mark? _newestAtTick;

    public bool IsEmpty => _delayed.Count == 0;

    /// <summary>The oldest commit whose acks are held.</summary>
    public Mark? Oldest => IsEmpty ? null : _delayed[0].Root.Mark;

    /// <summary>Takes a commit's acks out of what is told now, unless the last ones were held in vain.</summary>
    public void Delay(List<AckBundle> acks)
    {
        if (_atOnce > 0 && acks.Count > 0)
        {
            _atOnce--;
            return;
        }

        _delayed.AddRange(acks);
        acks.Clear();
    }

    /// <summary>Time passed.</summary>
    /// <returns>True when some were held for a whole tick: that is long enough for any host.</returns>
    public bool OnTick()
    {
        bool isOver = Oldest <= _newestAtTick;
        _newestAtTick = IsEmpty ? null : _delayed[^1].Root.Mark;
        return isOver;
    }

    /// <summary>Stored tips rose: W8 spreads what is stored.</summary>
    public void DropStored()
    {
        for (int i = _delayed.Count - 1; i >= 0; i--)
        {
            if (_delayed[i].Leaves.All(leaf => store.IsStored(leaf.Statement.Batch.Slot)))
            {
                _untold = _untold?.Root.Mark > _delayed[i].Root.Mark ? _untold : _delayed[i];
                _delayed.RemoveAt(i);
                _vain = 0;
            }
        }
    }

    /// <summary>What waited long enough.</summary>
    public AckBundle[] Take()
    {
        if (_delayed.Count > 0 && ++_vain == VainMax)
        {
            (_vain, _atOnce) = (0, AtOnceAfterVain);
        }

        AckBundle[] taken = [.. _delayed];
        _delayed.Clear();
        return taken;
    }

    /// <summary>W9: memory is lost: no ack is shown any more.</summary>
    public void Clear()
    {
        _delayed.Clear();
        _untold = null;
    }

    /// <summary>W9: of roots that were not told the peers get the last one, to remember it for me; null when there is none.</summary>
    public AckBundle? TakeUntold()
    {
        AckBundle? last = _untold is { } untold ? untold with { Leaves = [untold.Leaves[0]] } : null;
        _untold = null;
        return last;
    }
}
