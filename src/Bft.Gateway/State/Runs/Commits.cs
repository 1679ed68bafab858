using Bft.Messaging;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>A record that is to be published. Its values do not change until the role is told how that went.</summary>
internal sealed record OutgoingRecord(StateRecord Head, IEnumerable<KeyValuePair<string, byte[]?>> Values);

/// <summary>G3: turns a run's commits into records, and follows each until every later run is sure to load it.</summary>
/// <remarks>
/// The next record leaves when the last one is certified, and does not wait until that has been read back. So a slow reader
/// does not make the run look dead.
/// </remarks>
internal sealed class Commits(TopicStore store, RunId run)
{
    private const int ChangeBytesMin = 256 * 1024;

    /// <summary>A start reads all records since the last snapshot, and each costs about this many bytes beside its content.</summary>
    private const int RecordOverhead = 512;

    /// <summary>A certified record that takes longer to come back may have been purged.</summary>
    private const int ReadBackTimeoutMs = 10_000;

    private readonly Queue<Pending> _pending = new(); // bound: the commits of one search, or of ReadBackTimeoutMs
    private long _records;
    private long _changeBytes;

    public bool NeedsSnapshot { get; private set; } = true;

    public bool IsIdle => _pending.Count == 0 && !NeedsSnapshot;

    /// <summary>U2: the records before this place are replaced by a snapshot.</summary>
    public Cursor? BeforeSnapshot { get; private set; }

    /// <summary>Whether the run's last record has come back.</summary>
    public bool IsLastReadBack { get; private set; }

    /// <summary>Whether a last record is on its way.</summary>
    public bool HasLast => _pending.Any(pending => pending.Head is { IsLast: true });

    /// <summary>A state above its limit leaves less room for the changes between two snapshots.</summary>
    private long ChangeBytesMax => store.Bytes > store.BytesMax
        ? store.BytesMax / 2
        : Math.Max(Math.Min(ChangeBytesMin, store.BytesMax), store.Bytes);

    /// <summary>Ends a commit, and returns its record unless it needs none.</summary>
    /// <param name="now">The time.</param>
    /// <param name="read">How far the run has read its topic.</param>
    /// <param name="needsRecord">Whether a record is due even if nothing has changed.</param>
    /// <param name="isLast">Whether the run stops.</param>
    public OutgoingRecord? Take(Moment now, Cursor read, bool needsRecord, bool isLast)
    {
        (long commit, List<KeyValuePair<string, byte[]?>> changes) = store.Take();
        bool isSnapshot = NeedsSnapshot || _changeBytes > ChangeBytesMax;
        if (!isSnapshot && changes.Count == 0 && !needsRecord && !isLast)
        {
            if (store.Requested == commit)
            {
                _pending.Enqueue(new Pending(commit, null, null) { ReadAt = now });
            }

            return null;
        }

        StateRecord head = new(isSnapshot ? RecordKind.Snapshot : RecordKind.Change, isLast, run, ++_records);
        _pending.Enqueue(new Pending(commit, head, isSnapshot ? read.Copy() : null));
        if (!isSnapshot)
        {
            _changeBytes += RecordOverhead + changes.Sum(change => (long)change.Key.Length + (change.Value?.Length ?? 0));
            return new OutgoingRecord(head, changes);
        }

        NeedsSnapshot = false;
        _changeBytes = 0;
        return new OutgoingRecord(head, store.Values!);
    }

    public void OnCertified(Moment now)
    {
        foreach (Pending pending in _pending)
        {
            pending.CertifiedAtMs ??= now.MonotonicMs;
#if PLANTED
            pending.ReadAt ??= Crypto.Planted.Is("gateway-trusts-certificate") ? now : null;
#endif
        }
    }

    /// <summary>A record may be missing, so only a snapshot can follow. That also holds the commits that are forgotten here.</summary>
    public void OnLost()
    {
        _pending.Clear();
        NeedsSnapshot = true;
#if PLANTED
        NeedsSnapshot = !Crypto.Planted.Is("gateway-skips-failed-record") || _records == 1;
#endif
    }

    public void OnReadBack(long number, Moment now)
    {
        if (_pending.FirstOrDefault(pending => pending.Head?.Number == number) is { } found)
        {
            found.ReadAt ??= now;
            IsLastReadBack |= found.Head!.IsLast;
        }
    }

    /// <summary>Tells the store of the commits that are safe by now. Returns true if there were any.</summary>
    public bool Advance(Moment now, Lease lease)
    {
        long before = store.Committed;
        while (_pending.TryPeek(out Pending? first) && first.ReadAt is { } readAt)
        {
            // A commit that nobody waits for needs no search. A later one that is safe makes it safe too.
            if (store.Requested > store.Committed)
            {
                if (!lease.Covers(readAt))
                {
                    lease.Want(readAt);
                    break;
                }

                store.OnCommitted(first.Commit);
            }

            BeforeSnapshot = _pending.Dequeue().Replaces ?? BeforeSnapshot;
        }

        if (_pending.TryPeek(out Pending? unread) && unread.ReadAt is null && now.MonotonicMs - unread.CertifiedAtMs > ReadBackTimeoutMs)
        {
            OnLost();
        }

        return store.Committed > before;
    }

    /// <param name="Commit">The commit's number.</param>
    /// <param name="Head">Its record, if it has one.</param>
    /// <param name="Replaces">For a snapshot, how far the topic had been read before.</param>
    private sealed record Pending(long Commit, StateRecord? Head, Cursor? Replaces)
    {
        public long? CertifiedAtMs { get; set; }

        public Moment? ReadAt { get; set; }
    }
}
