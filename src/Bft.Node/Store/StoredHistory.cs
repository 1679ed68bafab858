using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>The order and times in which a stream's certified ranges were stored. Any thread may make and read one.</summary>
/// <remarks>It shows the stream as it was when it was made. Times are those of <see cref="WitnessJournal.ClockMs"/>.</remarks>
internal readonly struct StoredHistory
{
    private readonly StreamIndex _index;

    /// <param name="log">A stream of which something is stored.</param>
    public StoredHistory(StreamLog log)
    {
        ArgumentNullException.ThrowIfNull(log);
        End = log.End; // The end is read first, so that the index has all below it.
        _index = log.Index;
        Count = End.IsFirst ? 0 : _index.CertificateFor(End.Preceding) + 1;
        BodyBytes = log.BodyBytes;
    }

    /// <summary>The slot above the stored tip.</summary>
    public Sequence End { get; }

    /// <summary>The number of ranges whose certificates are kept.</summary>
    public long Count { get; }

    /// <summary>The size of the bodies that are kept.</summary>
    public long BodyBytes { get; }

    /// <summary>Returns the first slot of a range. The first range includes all that retention has deleted.</summary>
    public Sequence StartOf(long range) =>
        range == 0 ? Sequence.Zero : range >= Count ? End : new Sequence(_index.Certificates[range - 1].Top + 1);

    /// <summary>Returns the range that holds a slot.</summary>
    public long RangeOf(Sequence slot) => Math.Min(_index.CertificateFor(slot), Count - 1);

    /// <summary>Returns when a range was stored. The true time is up to <see cref="WitnessJournal.ClockStep"/> later.</summary>
    public long StoredAt(long range) => _index.Certificates[range].StoredAt;

    /// <summary>Returns a key that sorts the ranges of all streams in the order in which they were stored.</summary>
    public (long StoredAt, uint Segment, uint Offset) OrderOf(long range)
    {
        StoredCertificate certificate = _index.Certificates[range];
        return (certificate.StoredAt, certificate.Segment, certificate.Offset);
    }

    /// <summary>Returns the first range whose time meets a condition that later times meet too, or <see cref="Count"/>.</summary>
    public long FirstStored(Predicate<long> isLateEnough)
    {
        ArgumentNullException.ThrowIfNull(isLateEnough);
        (long low, long high) = (0, Count);
        while (low < high)
        {
            long middle = (low + high) / 2;
            (low, high) = isLateEnough(StoredAt(middle)) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }
}
