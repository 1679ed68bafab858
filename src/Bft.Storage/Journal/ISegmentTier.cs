using Bft.Client;

namespace Bft.Storage;

/// <summary>S4: what the journal needs of an object store that holds its old segments. Thread-safe.</summary>
internal interface ISegmentTier
{
    /// <summary>Lets the journal close its handle of a segment whose file was replaced.</summary>
    Action<long>? Restored { get; set; }

    /// <summary>Forgets the segments that the replayed journal does not need, and returns the evicted ones that it needs.</summary>
    IReadOnlyCollection<long> Attach(Predicate<long> isNeeded);

    /// <summary>Says whether a segment is only in the object store.</summary>
    bool IsEvicted(long segment);

    /// <summary>Returns the bytes of an evicted segment.</summary>
    long LengthOf(long segment);

    /// <summary>Reads a record of an evicted segment, and returns the number of bytes that it got.</summary>
    /// <exception cref="DiskException">The object is missing.</exception>
    /// <exception cref="ObjectStoreException">The store failed, or this thread may not wait for it.</exception>
    int Read(JournalPosition record, Span<byte> destination);

    /// <summary>Deletes a segment that nothing refers to, whether it is on the disk or evicted.</summary>
    void Delete(long segment);
}

/// <summary>The object store did not answer, or refused. This says nothing about what it holds.</summary>
internal class ObjectStoreException(string message, Exception? cause = null) : BftException(message, cause);
