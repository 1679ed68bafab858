using System.Collections.Immutable;
using Bft.Storage;

namespace Bft.Node;

/// <summary>How a witness uses its object store.</summary>
/// <param name="Store">The witness's bucket or prefix.</param>
/// <param name="LocalBytes">The size of the segments that stay on the disk.</param>
/// <param name="Owner">Names the cluster and the witness.</param>
/// <param name="NewFolder">A random name, which is used if the data directory has none yet.</param>
/// <param name="RunWaiting">Runs a read on a thread that has nothing else to do.</param>
internal sealed record TierOptions(
    IObjectStore Store, long LocalBytes, string Owner, string NewFolder, Func<Action, Task> RunWaiting)
{
    /// <summary>The size of one ranged read.</summary>
    public int BlockBytes { get; init; } = 1 << 20;

    /// <summary>Is told why the store could not be read for a reader.</summary>
    public Action<string>? ReadFailed { get; init; }
}

/// <summary>Knows which journal segments are in the object store, and reads the ones that are only there (S4).</summary>
/// <remarks>Thread-safe. <see cref="SegmentMover"/> moves the segments.</remarks>
internal sealed class SegmentTier : ISegmentTier
{
    /// <summary>The mover and the journal's thread both delete segments. Nobody holds this lock during a flush.</summary>
    private readonly Lock _lock = new();
    private readonly BlockCache _cache;
    private readonly List<long> _abandoned = []; // bound: the uploaded segments
    private volatile TierManifest _manifest;
    private volatile ImmutableSortedSet<long> _evicted = [];
    private volatile ImmutableHashSet<long> _missing = [];
    private volatile TierPlan _plan = TierPlan.None;
    private volatile bool _isOwnerConfirmed;
    private volatile bool _hasArrivals;
    private volatile string? _failedKey;

    /// <summary>Reads the manifest. It needs no answer from the store, and writes nothing.</summary>
    /// <exception cref="JournalDamageException">The manifest is damaged, or is all that is left of the journal.</exception>
    public SegmentTier(IDisk disk, TierOptions options)
    {
        (Disk, Options, LocalBytes) = (disk, options, options.LocalBytes);
        _cache = new BlockCache(options.Store, options.BlockBytes);
        _manifest = TierManifest.Load(disk)
            ?? new TierManifest(options.NewFolder, options.Store.Location, ImmutableSortedDictionary<long, UploadedSegment>.Empty);
        List<long> local = disk.Segments();
        if (_manifest.Segments.Count > 0 && _manifest.Segments.Keys.Max() is var last && local.LastOrDefault() <= last)
        {
            throw new JournalDamageException(
                SegmentName.Of(last + 1), 0, "the newest journal files are missing, and the object store cannot replace them.");
        }

        _evicted = [.. _manifest.Segments.Keys.Except(local)];
    }

    public IDisk Disk { get; }

    public TierOptions Options { get; }

    /// <summary>The size of the segments that stay on the disk. A reload may change it.</summary>
    public long LocalBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The manifest as it should be. The mover makes it durable.</summary>
    public TierManifest Manifest => _manifest;

    /// <summary>The segments that are only in the store.</summary>
    public ImmutableSortedSet<long> Evicted => _evicted;

    public TierPlan Plan
    {
        get => _plan;
        set => _plan = value;
    }

    /// <summary>The store has confirmed that the prefix is this witness's. Until then no object counts as missing.</summary>
    public bool IsOwnerConfirmed
    {
        get => _isOwnerConfirmed;
        set => _isOwnerConfirmed = value;
    }

    /// <summary>A segment that compaction wanted has become local since the last checkpoint.</summary>
    public bool HasArrivals
    {
        get => _hasArrivals;
        set => _hasArrivals = value;
    }

    /// <summary>Asks again for the object whose read has failed last, and returns whether the store still fails.</summary>
    public async Task<bool> IsUnreadableAsync()
    {
        try
        {
            if (_failedKey is { } key)
            {
                await Options.Store.ReadAsync(key, 1, new byte[1]).ConfigureAwait(false);
                Interlocked.CompareExchange(ref _failedKey, null, key);
            }

            return false;
        }
        catch (ObjectStoreException)
        {
            return true;
        }
    }

    public bool HasMissing => !_missing.IsEmpty;

    public bool IsMissing(long segment) => _missing.Contains(segment);

    public bool IsEvicted(long segment) => _evicted.Contains(segment);

    public long LengthOf(long segment) => _manifest.Segments.GetValueOrDefault(segment).Length;

    public IReadOnlyCollection<long> Attach(Predicate<long> isNeeded)
    {
        _evicted = [.. _manifest.Segments.Keys.Except(Disk.Segments())];
        foreach (long segment in _evicted.Where(segment => !isNeeded(segment)))
        {
            Delete(segment);
        }

        return _evicted;
    }

    public int Read(JournalPosition record, Span<byte> destination) =>
        _plan.Pinned.ContainsKey(record.Segment) && PinnedRecords.TryRead(Disk, record, destination)
            ? destination.Length
            : Read(record.Segment, record.Offset, destination);

    /// <summary>Opens an evicted segment for reading.</summary>
    public IDiskFile Open(long segment) => new ObjectFile(this, segment, LengthOf(segment));

    /// <summary>Runs a read that needs the store, without blocking the caller.</summary>
    public async Task<T> ReadLaterAsync<T>(Func<T> read)
    {
        T result = default!;
        await Options.RunWaiting(() =>
        {
            using StoreWaiting waiting = StoreWaiting.Allow();
            try
            {
                result = read();
            }
            catch (StoreDamageException failure) when (failure.Reading.Status == JournalReadStatus.Unavailable)
            {
                Options.ReadFailed?.Invoke(failure.Reading.Reason!);
                throw;
            }
        }).ConfigureAwait(false);
        return result;
    }

    /// <summary>Deletes a segment that nothing refers to. The mover deletes its object later.</summary>
    public void Delete(long segment)
    {
        lock (_lock)
        {
            Disk.DeleteIfPresent(_evicted.Contains(segment) ? PinnedRecords.NameOf(segment) : SegmentName.Of(segment));
            _evicted = _evicted.Remove(segment);
            _missing = _missing.Remove(segment);
            if (_manifest.Segments.ContainsKey(segment))
            {
                _manifest = _manifest with { Segments = _manifest.Segments.Remove(segment) };
                _abandoned.Add(segment);
            }
        }
    }

    /// <summary>Returns the manifest, and the objects that may be deleted once it is durable.</summary>
    public (TierManifest Manifest, long[] Abandoned) Snapshot()
    {
        lock (_lock)
        {
            return (_manifest, [.. _abandoned]);
        }
    }

    public void OnObjectDeleted(long segment)
    {
        lock (_lock)
        {
            _abandoned.Remove(segment);
        }
    }

    /// <summary>Records what the store holds of a segment. Null says that a local segment must be uploaded again.</summary>
    public void Record(long segment, UploadedSegment? uploaded)
    {
        _cache.Forget(_manifest.KeyOf(segment));
        lock (_lock)
        {
            bool isKept = _manifest.Segments.ContainsKey(segment) || Disk.Segments().Contains(segment);
            _manifest = _manifest with
            {
                Segments = isKept && uploaded is { } value ? _manifest.Segments.SetItem(segment, value) : _manifest.Segments.Remove(segment),
            };
            if (!isKept)
            {
                _abandoned.Add(segment);
            }
        }
    }

    /// <summary>Says whether an evicted segment's object exists, and drops what the cache has of it.</summary>
    public void SetMissing(long segment, bool isMissing)
    {
        _cache.Forget(_manifest.KeyOf(segment));
        lock (_lock)
        {
            _missing = isMissing && _evicted.Contains(segment) ? _missing.Add(segment) : _missing.Remove(segment);
        }
    }

    public void SetLocation(string location)
    {
        lock (_lock)
        {
            _manifest = _manifest.Location == location ? _manifest : _manifest with { Location = location };
        }
    }

    /// <summary>Deletes the local copy of a segment whose upload is recorded durably.</summary>
    public void Evict(long segment)
    {
        lock (_lock)
        {
            if (_manifest.Segments.ContainsKey(segment))
            {
                // Readers must learn of it first, because the file shrinks under those that have it open.
                _evicted = _evicted.Add(segment);
                Disk.Delete(SegmentName.Of(segment));
            }
        }
    }

    /// <summary>Makes the temporary file the local copy of an evicted segment.</summary>
    public void Restore(long segment)
    {
        lock (_lock)
        {
            if (_evicted.Contains(segment))
            {
                Disk.Rename(TierFiles.Temporary, SegmentName.Of(segment));
                Restored?.Invoke(segment);
                _evicted = _evicted.Remove(segment);
            }
        }
    }

    public Action<long>? Restored { get; set; }

    private int Read(long segment, long offset, Span<byte> destination)
    {
        TierManifest manifest = _manifest;
        string key = manifest.KeyOf(segment);
        if (IsMissing(segment) || !manifest.Segments.TryGetValue(segment, out UploadedSegment uploaded))
        {
            throw TierFiles.Missing(key);
        }

        try
        {
            if (_cache.Read(key, uploaded.Length, offset, destination) is { } count)
            {
                return count;
            }
        }
        catch (ObjectStoreException) when (StoreWaiting.IsAllowed)
        {
            _failedKey = key;
            throw;
        }

        if (!IsOwnerConfirmed)
        {
            throw new ObjectStoreException($"{Options.Store.Location} has no object {key}, and may be the wrong store.");
        }

        SetMissing(segment, isMissing: true);
        throw TierFiles.Missing(key);
    }

    private sealed class ObjectFile(SegmentTier tier, long segment, long length) : IDiskFile
    {
        public long Length => length;

        public int Read(long offset, Span<byte> destination) => tier.Read(segment, offset, destination);

        public void Write(long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces) => throw new NotSupportedException();

        public void Flush() => throw new NotSupportedException();

        public void Truncate(long length) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
