using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>What waits to be written to one witness. A slow or dead witness fills its own queue and nobody else's.</summary>
/// <remarks>
/// Bounded: batches that are not covered are at most B bytes (P4), each at most once; covered ones are dropped beyond the given bound, or the publisher's share of memory,
/// for the witness gets them from its peers (W8); other frames are some kilobytes, at most <see cref="OthersMax"/>.
/// </remarks>
internal sealed class SendQueue(long coveredBytesMax, MemoryShare memory)
{
    /// <summary>On a slow line, a certificate would wait too long for the transfer of a larger batch.</summary>
    public const int CarrierBytesMax = 16 * 1024;

    private const int OthersMax = 1024;

    private readonly Lock _gate = new();
    private readonly LinkedList<Entry> _entries = new();
    private readonly Dictionary<Slot, LinkedListNode<Entry>> _batches = []; // the batches in _entries
    private readonly Signal _signal = new();
    private Entry? _held; // a new certificate, which is not in _entries yet
    private long _bytes;
    private int _others;
    private Slot? _writing; // the batch that was taken last, until the writer comes back for more
    private bool _isOpen;

    /// <summary>A session began: what is added from now on is for it.</summary>
    public void Open()
    {
        lock (_gate)
        {
            _isOpen = true;
        }
    }

    /// <summary>The session ended: the role sends anew when the next one begins.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isOpen = false;
            foreach (Entry entry in _entries)
            {
                entry.Body?.Dispose();
            }

            _entries.Clear();
            _batches.Clear();
            _held = null;
            _bytes = 0;
            _others = 0;
            _writing = null;
        }
    }

    /// <summary>Adds a frame without a body; dropped when the witness reads nothing: such frames are sent again by themselves.</summary>
    public void Add(IPublishRequest frame)
    {
        lock (_gate)
        {
            ReleaseHeld();
            AddOther(new Entry(frame, null, null));
        }

        _signal.Set();
    }

    /// <summary>Adds a new certificate. A batch may carry it, so it waits for the next frame or for <see cref="Flush"/>.</summary>
    /// <returns>Whether it has replaced an earlier one of its stream that still waited.</returns>
    public bool AddHandOver(CertifiedFrame frame, StreamId stream)
    {
        lock (_gate)
        {
            bool replaces = _held?.CarriedBy == stream;
            if (!replaces)
            {
                ReleaseHeld();
            }

            _held = _isOpen ? new Entry(frame, null, null) { CarriedBy = stream } : null;
            return replaces;
        }
    }

    public void Flush()
    {
        lock (_gate)
        {
            ReleaseHeld();
            if (_entries.Count > 0)
            {
                _signal.Set();
            }
        }
    }

    /// <summary>Adds a batch, unless it waits already or is still being written, which takes long on a slow line.</summary>
    /// <param name="frame">The batch; its body's owner is a <see cref="SharedBody"/>, and is shared by this call when it is added.</param>
    /// <param name="slot">Its slot.</param>
    /// <param name="isCovered">Whether a batch in the queue is covered by now.</param>
    /// <param name="mayPass">Whether a new certificate of its stream goes on waiting.</param>
    public void Add(BatchFrame frame, Slot slot, Predicate<Slot> isCovered, bool mayPass = false)
    {
        lock (_gate)
        {
            if (!_isOpen || slot == _writing || _batches.ContainsKey(slot))
            {
                return;
            }

            if (!mayPass || _held?.CarriedBy != slot.Stream || frame.Batch.Body.Length > CarrierBytesMax)
            {
                ReleaseHeld();
            }

            _batches.Add(slot, _entries.AddLast(new Entry(frame, slot, ((SharedBody)frame.Batch.BodyOwner!).Share())));
            _bytes += frame.Batch.Body.Length;

            // At full speed a whole window waits here. If that counted, the slowest f witnesses would lose each batch the moment it is covered, and fetch it.
            long bytesMax = Math.Min(coveredBytesMax, memory.BytesMax);
            if (_bytes > bytesMax && BytesOf(isCovered) > bytesMax)
            {
                Drop(isCovered);
            }
        }

        _signal.Set();
    }

    /// <summary>The next frame to write; its body is the caller's to dispose once written.</summary>
    public async ValueTask<(IPublishRequest Frame, SharedBody? Body)> TakeAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (TryTake() is { } next)
            {
                return next;
            }

            await _signal.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns what <see cref="TakeAsync"/> would, or null if the queue is empty.</summary>
    public (IPublishRequest Frame, SharedBody? Body)? TryTake()
    {
        lock (_gate)
        {
            CertifiedFrame? handOver = TakeHandOverBeforeBatch();
#if PLANTED
            handOver = Crypto.Planted.Is("carried-certificate-dropped") ? null : handOver;
#endif
            _writing = _entries.First?.Value.Slot;
            if (_entries.First is not { } first)
            {
                return null;
            }

            Remove(first);
            IPublishRequest frame = first.Value.Frame;
            return (handOver is null ? frame : (BatchFrame)frame with { HandOver = handOver }, first.Value.Body);
        }
    }

    /// <summary>The witness has these already, from its peers: one that lagged would get everything twice, and lag more.</summary>
    public void DropUpTo(Slot tip)
    {
        lock (_gate)
        {
            if (_batches.Count > 0)
            {
                Drop(slot => slot.Stream == tip.Stream && slot.Sequence <= tip.Sequence);
            }
        }
    }

    private void ReleaseHeld()
    {
        if (_held is not null)
        {
            AddOther(_held);
            _held = null;
        }
    }

    private void AddOther(Entry entry)
    {
        if (_isOpen && _others < OthersMax)
        {
            _others++;
            _entries.AddLast(entry);
        }
    }

    private CertifiedFrame? TakeHandOverBeforeBatch()
    {
        if (_entries.First is not { Value: { Frame: CertifiedFrame handOver, CarriedBy: { } stream } } first
            || first.Next?.Value is not { Slot: { } slot, Bytes: <= CarrierBytesMax } || slot.Stream != stream)
        {
            return null;
        }

        Remove(first);
        return handOver;
    }

    private long BytesOf(Predicate<Slot> which) => _batches.Where(batch => which(batch.Key)).Sum(batch => (long)batch.Value.Value.Bytes);

    private void Drop(Predicate<Slot> isNeedless)
    {
        for (LinkedListNode<Entry>? node = _entries.First, next; node is not null; node = next)
        {
            next = node.Next;
            if (node.Value.Slot is { } slot && isNeedless(slot))
            {
                Remove(node);
                node.Value.Body!.Dispose();
            }
        }
    }

    private void Remove(LinkedListNode<Entry> node)
    {
        _entries.Remove(node);
        if (node.Value.Slot is { } slot)
        {
            _batches.Remove(slot);
            _bytes -= node.Value.Bytes;
        }
        else
        {
            _others--;
        }
    }

    private sealed record Entry(IPublishRequest Frame, Slot? Slot, SharedBody? Body)
    {
        public StreamId? CarriedBy { get; init; }

        public int Bytes => Frame is BatchFrame batch ? batch.Batch.Body.Length : 0;
    }
}
