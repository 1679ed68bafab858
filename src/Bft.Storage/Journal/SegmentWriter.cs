namespace Bft.Storage;

/// <summary>Writes blocks, each durable when the call returns. One call at a time.</summary>
/// <remarks>
/// The page cache forgets what lies more than <c>cachedBytes</c> behind, and its pages are written next. Otherwise every 4 KiB take a new page, which in a virtual machine that returns free
/// memory costs a fault of the host (measured: 2.8 ns a byte instead of 0.4).
/// </remarks>
internal sealed class SegmentWriter(IDisk disk, long reservedBytes, long cachedBytes, Prefill prefill) : IDisposable
{
    private const long ForgetStep = 4L << 20; // three system calls for each commit would be too many

    private readonly Queue<(long Segment, long End)> _before = new(); // not yet forgotten; bound: cachedBytes and a segment
    private IDiskFile? _file;
    private long _segment;
    private long _end;
    private long _behind;    // bytes written and not forgotten
    private long _forgotten; // of the oldest that is not forgotten as a whole

    /// <summary>Writes a block behind the last one, or at offset 0 of a new segment, and flushes it.</summary>
    public void Write(long segment, long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        bool startsSegment = offset == 0;
        if (startsSegment)
        {
            Begin(segment);
        }

        long written = pieces.Sum(piece => (long)piece.Length);
        _end = offset + written;
        ReadOnlyMemory<byte> filler = prefill.After(offset, _end);
        _file!.Write(offset, filler.IsEmpty ? pieces : [.. pieces, filler]);
#if PLANTED
        try
        {
            _file.Flush();
        }
        catch (DiskException) when (Crypto.Planted.Is("flush-error-ignored"))
        {
        }
#else
        _file.Flush();
#endif
        if (startsSegment)
        {
            disk.FlushDirectory();
        }

        if (filler.Length >= BlockHeader.Alignment)
        {
            // The cache may hold the filler as one large page, all of which each later write would count as changed.
            _file.Forget(offset, written + filler.Length);
        }

        _behind += written;
        if (_behind >= cachedBytes + ForgetStep)
        {
            Forget(_behind - cachedBytes);
        }
    }

    public void Dispose() => _file?.Dispose();

    private void Begin(long segment)
    {
        if (_file is not null)
        {
            // What the last segment reserved and did not use is given back. It needs no flush: opening would do it again.
            _file.Truncate(_end);
            if (prefill.End > _end)
            {
                // Opening does not look at the segments before a checkpoint, and the scrub would take filler there for damage.
                _file.Flush();
            }

            _file.Dispose();
            _before.Enqueue((_segment, _end));
        }

        _file = null;
        _file = disk.Create(SegmentName.Of(segment), reservedBytes);
        _segment = segment;
        _end = 0;
    }

    private void Forget(long bytes)
    {
        _behind -= bytes;
        while (bytes > 0)
        {
            (long segment, long end) = _before.TryPeek(out (long Segment, long End) before) ? before : (_segment, _end);
            long length = Math.Min(bytes, end - _forgotten);
            Forget(segment, length);
            bytes -= length;
            _forgotten += length;
            if (_forgotten == end && segment != _segment)
            {
                _before.Dequeue();
                _forgotten = 0;
            }
        }
    }

    /// <summary>No file is kept open for it: one that retention deletes would keep its space.</summary>
    private void Forget(long segment, long length)
    {
        if (segment == _segment)
        {
            _file!.Forget(_forgotten, length);
            return;
        }

        try
        {
            using IDiskFile file = disk.Open(SegmentName.Of(segment));
            file.Forget(_forgotten, length);
        }
        catch (DiskException)
        {
            // Deleted; and what is not forgotten costs memory that the system can take back.
        }
    }
}
