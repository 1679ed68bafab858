using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: reads one peer's inventory, and holds the entries that this witness has not caught up with.</summary>
/// <remarks>No inventory is too long. The reading pauses while too many entries are pending, and goes on as they are absorbed.</remarks>
internal sealed class InventoryReader(WitnessIndex peer, NodeLimits limits)
{
    private const int RetryFirstTicks = 3;

    /// <summary>The reading waits while so many pages of prerequisites are not met.</summary>
    private const int UnmetPagesMax = 64;

    /// <summary>An inventory that makes no progress for this many fetch timeouts is read again, as it may name what is gone.</summary>
    private const int StaleTimeouts = 5;

    private readonly Queue<Prerequisites> _unmet = new(); // bound: UnmetPagesMax
    private BackOff _retry = NewRetry(limits);
    private InventoryPass? _reading;
    private long _progressAt;

    public WitnessIndex Peer => peer;

    /// <summary>The passes that were read to their end: the first before the peer had taken over, and the first after.</summary>
    public List<InventoryPass> Wholes { get; } = []; // bound: two

    /// <summary>The passes whose entries must be absorbed: the whole ones, and one whose reading has paused.</summary>
    public InventoryPass[] Passes => IsPaused ? [.. Wholes, _reading!] : [.. Wholes];

    /// <summary>The reserved batches whose bodies this peer cannot give, or that exceed its share.</summary>
    public HashSet<BatchRef> Bodiless { get; } = []; // bound: the batches that are reserved

    /// <summary>The tick in which the first page came.</summary>
    public long FirstHeardAt { get; private set; }

    /// <summary>The tick in which the last page came, or null if none did.</summary>
    public long? HeardAt { get; private set; }

    /// <summary>The most pending entries in one pass.</summary>
    public int Pending => Wholes.Select(pass => pass.Pending).Append(_reading?.Pending ?? 0).Max();

    /// <summary>Whether this witness has everything that the inventory names.</summary>
    public bool IsAbsorbed => Wholes.Exists(pass => pass.Streams.Count == 0);

    private bool IsPaused => _reading?.Pending >= limits.InventoryPendingMax;

    /// <summary>Returns what the passes still name in a stream.</summary>
    public IEnumerable<InventoryEntries> EntriesOf(StreamId stream) => Passes.Select(pass => pass.Streams.GetValueOrDefault(stream))
        .SelectMany(entries => new[] { entries, entries?.Newer }).OfType<InventoryEntries>();

    public bool Names(BatchRef open) => EntriesOf(open.Stream).Any(entries => entries.Names(open));

    /// <summary>Asks for the next page if that is due.</summary>
    /// <param name="start">The cursor with which a new pass would begin.</param>
    /// <param name="isOutdated">Whether a new pass may help although this witness has absorbed the last one.</param>
    /// <param name="tick">The present tick.</param>
    /// <param name="effects">Gets the request.</param>
    public void Ask(InventoryCursor start, bool isOutdated, long tick, WitnessEffects effects)
    {
        bool isStale = tick - _progressAt > StaleTimeouts * limits.FetchTimeoutTicks;
        if (_reading is null ? Wholes.Count == 0 || ((isOutdated || !IsAbsorbed) && isStale) : IsPaused && isStale)
        {
            _reading = new InventoryPass(start);
        }

        if (_reading is { } pass && !IsPaused && _retry.IsDue(tick))
        {
            _retry.Postpone(tick);
            effects.CommitteeMessages.Add((peer, new InventoryRequest(pass.Cursor)));
        }
    }

    /// <summary>The peer has just connected, so a request that was lost can be repeated at once.</summary>
    public void OnConnected() => _retry = NewRetry(limits);

    /// <summary>
    /// E13: tells whether this witness has applied all purges and changes of the directory that the peer has named.
    /// </summary>
    public bool ArePrerequisitesMet(KnownStreams streams)
    {
        while (_unmet.TryPeek(out Prerequisites? first)
            && first.Purges.All(purge => streams.Purged.CounterOf(purge.Topic) >= purge.Counter)
            && first.DirectoryTips.All(tip => streams.Directory?.HasApplied(tip) != false))
        {
            _unmet.Dequeue();
        }

#if PLANTED
        if (Crypto.Planted.Is("take-over-ignores-directory"))
        {
            _unmet.Clear();
        }
#endif
        return _unmet.Count == 0;
    }

    public void OnProgress(long tick) => _progressAt = tick;

    /// <param name="page">The page.</param>
    /// <param name="isStored">Tells whether this witness stores the slot of a batch.</param>
    /// <param name="tick">The present tick.</param>
    /// <returns>True if this page completed the inventory.</returns>
    public bool OnPage(InventoryPage page, Predicate<BatchRef> isStored, long tick)
    {
        if (_reading is not { } pass || page.From != pass.Cursor || IsPaused || _unmet.Count == UnmetPagesMax)
        {
            return false;
        }

        (FirstHeardAt, HeardAt) = (HeardAt is null ? tick : FirstHeardAt, tick);
        bool isAdded = pass.TryAdd(page, isStored);
#if PLANTED
        isAdded &= !(IsPaused && Crypto.Planted.Is("long-inventory-refused"));
#endif
        if (!isAdded)
        {
            _reading = null;
            return false;
        }

        if (page.Prerequisites is { } prerequisites)
        {
            _unmet.Enqueue(prerequisites);
        }

        (_retry, _progressAt) = (NewRetry(limits), tick);
        if (page.Next is null)
        {
            Finish(pass);
        }

        return page.Next is null;
    }

    private void Finish(InventoryPass pass)
    {
        _reading = null;
        if (Wholes.Find(whole => whole.IsOfNewEpoch == pass.IsOfNewEpoch) is { } earlier)
        {
            earlier.Refresh(pass);
        }
        else
        {
            Wholes.Add(pass);
        }
    }

    private static BackOff NewRetry(NodeLimits limits) => new(RetryFirstTicks, 8 * limits.FetchTimeoutTicks);
}
