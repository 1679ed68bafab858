using Bft.Storage;

namespace Bft.Node;

/// <summary>A read of stored records. It is done at once if they are local or cached, and otherwise on another thread.</summary>
internal readonly struct StoredRead<T>
{
    private readonly T _result;
    private readonly Task<T>? _later;

    public StoredRead(StreamLog log, Func<T> read)
    {
        try
        {
            _result = read();
        }
        catch (StoreDamageException failure) when (failure.Reading.Status == JournalReadStatus.Unavailable)
        {
            _result = default!;
            _later = log.Tier!.ReadLaterAsync(read);
        }
    }

    /// <summary>What must end before <see cref="Result"/> is read. Null if the read is done.</summary>
    public Task? Pending => _later is { IsCompleted: false } ? _later : null;

    /// <exception cref="StoreDamageException">The records cannot be read.</exception>
    public T Result => _later is null ? _result : StoreWaiting.For(_later);
}
