using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: reads one peer's inventory, and holds the entries that this witness has not caught up with.</summary>
internal sealed class InventoryReader(WitnessIndex peer, NodeLimits limits)
{
    private const int RetryFirstTicks = 3;

    /// <summary>An inventory that makes no progress for this many fetch timeouts is read again, as it may name what is gone.</summary>
    private const int StaleTimeouts = 5;

    private BackOff _retry = new(RetryFirstTicks, 8 * limits.FetchTimeoutTicks);
    private Pass? _reading;
    private long _progressAt;

    public WitnessIndex Peer => peer;

    /// <summary>The last inventory that was read to its end, or null.</summary>
    public Pass? Whole { get; private set; }

    /// <summary>The tick in which an inventory was first read to its end.</summary>
    public long FirstWholeAt { get; private set; }

    /// <summary>The tick in which the last page came, or null if none did.</summary>
    public long? HeardAt { get; private set; }

    /// <summary>Whether this witness has everything that the inventory names.</summary>
    public bool IsAbsorbed => Whole is { Streams.Count: 0, Retired.Count: 0 };

    /// <summary>Asks for the next page if that is due.</summary>
    /// <param name="start">The cursor with which a new pass would begin.</param>
    /// <param name="isOutdated">Whether a new pass may help although this witness has absorbed the last one.</param>
    /// <param name="tick">The present tick.</param>
    /// <param name="effects">Gets the request.</param>
    public void Ask(InventoryCursor start, bool isOutdated, long tick, WitnessEffects effects)
    {
        if (_reading is null && (Whole is null || ((isOutdated || !IsAbsorbed) && tick - _progressAt > StaleTimeouts * limits.FetchTimeoutTicks)))
        {
            _reading = new Pass(start);
        }

        if (_reading is { } pass && _retry.IsDue(tick))
        {
            _retry.Postpone(tick);
            effects.CommitteeMessages.Add((peer, new InventoryRequest(pass.Cursor)));
        }
    }

    /// <summary>The peer has just connected, so a request that was lost can be repeated at once.</summary>
    public void OnConnected() => _retry = new BackOff(RetryFirstTicks, 8 * limits.FetchTimeoutTicks);

    public void OnProgress(long tick) => _progressAt = tick;

    /// <param name="page">The page.</param>
    /// <param name="isStored">Tells whether this witness stores the slot of a batch.</param>
    /// <param name="tick">The present tick.</param>
    /// <returns>True if this page completed the inventory.</returns>
    public bool OnPage(InventoryPage page, Predicate<BatchRef> isStored, long tick)
    {
        if (_reading is not { } pass || page.From != pass.Cursor)
        {
            return false;
        }

        HeardAt = tick;
        if (!pass.TryAdd(page, isStored, entriesMax: 3L * limits.StreamsMax))
        {
            _reading = null;
            return false;
        }

        OnConnected();
        if (page.Next is null)
        {
            FirstWholeAt = Whole is null ? tick : FirstWholeAt;
            (Whole, _reading, _progressAt) = (pass, null, tick);
        }

        return page.Next is null;
    }

    /// <summary>What one stream still needs: the peer's tip, and the batches above it.</summary>
    internal sealed class Entries
    {
        public BatchRef? Tip { get; set; }

        public List<BatchRef> Open { get; } = []; // bound: that of the pass
    }

    /// <summary>One pass over the inventory.</summary>
    internal sealed class Pass(InventoryCursor cursor)
    {
        private Run? _run;
        private long _entries;

        public InventoryCursor Cursor { get; private set; } = cursor;

        /// <summary>The epoch for which the peer had taken over when the pass began.</summary>
        public Epoch TakenOver { get; private set; }

        public Dictionary<StreamId, Entries> Streams { get; } = []; // bound: entriesMax

        /// <summary>The streams in the order of their turns. Some may be done.</summary>
        public Queue<StreamId> Turns { get; } = new(); // bound: entriesMax

        public OrderedDictionary<(PublicKey Publisher, Topic Topic), StreamHeader> Retired { get; } = []; // bound: entriesMax

        /// <returns>False if the pass must begin again, because the peer has restarted or names too much.</returns>
        public bool TryAdd(InventoryPage page, Predicate<BatchRef> isStored, long entriesMax)
        {
            TakenOver = _run is null ? page.TakenOver : TakenOver;
            if ((_run ??= page.Run) != page.Run || _entries > entriesMax)
            {
                return false;
            }

            foreach (BatchRef tip in page.Tips.Where(tip => !isStored(tip)))
            {
                EntriesOf(tip.Stream).Tip = tip;
            }

            foreach (BatchRef batch in page.Open.Where(batch => !isStored(batch)))
            {
                EntriesOf(batch.Stream).Open.Add(batch);
            }

            foreach (StreamHeader header in page.Retired)
            {
                Retired[(header.Publisher, header.Topic)] = header;
                _entries++;
            }

            Cursor = page.Next is { } next ? next with { Epoch = Cursor.Epoch, Reading = Cursor.Reading } : Cursor;
            return true;
        }

        private Entries EntriesOf(StreamId stream)
        {
            _entries++;
            if (!Streams.TryGetValue(stream, out Entries? entries))
            {
                Streams.Add(stream, entries = new Entries());
                Turns.Enqueue(stream);
            }

            return entries;
        }
    }
}
