using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>
/// E6: before a member acks in a stream, it makes sure that it has every batch that an earlier committee may have
/// certified there. E11: it then goes on to find out which leaving witnesses are no longer needed.
/// </summary>
internal sealed class TakeOver(Roster roster, KnownStreams streams, Incarnations incarnations, Recall recall, NodeLimits limits)
{
    private const int StreamsPerTickMax = 256;

    /// <summary>A leaving witness is a source for this many fetch timeouts after its last page.</summary>
    private const int LeaverTimeouts = 20;

    /// <summary>A retirement that lies in the future could lock a publisher out for a day, so it waits this many fetch timeouts.</summary>
    private const int FutureTimeouts = 30;

    private readonly KeepFetches _fetches = new(limits);
    private InventoryReader[] _readers = [];
    private WitnessSet _leavingSources;
    private long _tick;
    private long _begunAt;

    /// <summary>The newest epoch for which this witness has taken over.</summary>
    public Epoch Level { get; set; }

    public bool IsDone => Level == roster.Committee.Epoch;

    /// <summary>E8: whether the previous committee's word still counts. After data loss, its keys may be long retired.</summary>
    public bool TrustsPrevious => roster.IsMember && !IsDone && !recall.IsSilenced;

    /// <summary>E11: the leaving witnesses whose tips are all stored here.</summary>
    public WitnessSet Released { get; private set; }

    public WitnessSet Read => SetOf(reader => reader.Whole is not null);

    public int PendingStreams => _readers.Select(reader => reader.Whole?.Streams.Count ?? 0).DefaultIfEmpty().Max();

    private Committee Committee => roster.Committee;

    /// <summary>Starts on the newest committee, after a change or a restart.</summary>
    public void Begin(WitnessEffects effects)
    {
        _fetches.AbandonAll(effects);
        (Released, _begunAt) = (WitnessSet.Empty, _tick);
        roster.FetchAlsoFrom(_leavingSources = WitnessSet.Empty);
        IEnumerable<WitnessIndex> peers = roster.IsMember && Committee.Previous is { } previous ? previous.Members.Union(Committee.Members) : [];
        _readers = [.. peers.Where(peer => peer != roster.Self && (!IsDone || IsLeaving(peer))).Select(peer => new InventoryReader(peer, limits))];
    }

    /// <summary>Tells whether enough inventories hold nothing about this stream that the witness still lacks.</summary>
    public bool IsClear(StreamHeader header)
    {
#if PLANTED
        if (Crypto.Planted.Is("acks-before-take-over"))
        {
            return true;
        }
#endif
        return IsDone || IsEnough(pass =>
            !(pass.Retired.GetValueOrDefault((header.Publisher, header.Topic))?.Incarnation >= header.Incarnation)
            && (!pass.Streams.TryGetValue(header.Id, out InventoryReader.Entries? entries) || Missing(entries).Count == 0));
    }

    public void OnConnected(WitnessIndex peer, WitnessEffects effects)
    {
        if (Array.Find(_readers, reader => reader.Peer == peer) is { } reader)
        {
            reader.OnConnected();
            Ask(reader, effects);
        }
    }

    /// <returns>True if the page completed an inventory, so that streams may have become clear.</returns>
    public bool OnPage(WitnessIndex peer, InventoryPage page, CommitGroup open, WitnessEffects effects)
    {
        if (Array.Find(_readers, reader => reader.Peer == peer) is not { } reader)
        {
            return false;
        }

#if PLANTED
        page = Crypto.Planted.Is("open-batches-not-kept") ? page with { Open = [] } : page;
        page = Crypto.Planted.Is("retired-not-taken-over") ? page with { Retired = [] } : page;
#endif
        bool isWhole = reader.OnPage(IsDone ? page with { Open = [], Retired = [] } : page, IsStored, _tick);
        Ask(reader, effects);
        if (isWhole)
        {
            AdoptRetired(reader, effects);
            Advance(open, effects);
        }

        return isWhole;
    }

    /// <summary>Tells whether a batch that was fetched to be kept is still wanted.</summary>
    public bool Wants(BatchRef batch) => !IsDone && _fetches.IsRunning(batch);

    public void OnFetchEnded(FetchOrder order, CommitGroup open, WitnessEffects effects)
    {
        BatchRef batch = KeepFetches.BatchOf(order);
        _fetches.OnEnded(order, hasFailed: !IsStored(batch) && streams.Find(batch.Stream)?.Witness.IsKept(batch) != true, _tick);
        Advance(open, effects);
    }

    public void OnTick(CommitGroup open, WitnessEffects effects)
    {
        _tick++;
        if (_readers.Length == 0)
        {
            return;
        }

        foreach (InventoryReader reader in _readers)
        {
            Ask(reader, effects);
            AdoptRetired(reader, effects);
        }

        Advance(open, effects);
    }

    private bool IsLeaving(WitnessIndex peer) => !Committee.Set.Contains(peer);

    private bool IsStored(BatchRef batch) => streams.Find(batch.Stream)?.Witness.RecordedTip?.Sequence >= batch.Sequence;

    private WitnessSet SetOf(Predicate<InventoryReader> isIn) =>
        _readers.Aggregate(WitnessSet.Empty, (set, reader) => isIn(reader) ? set.With(reader.Peer) : set);

    private void Ask(InventoryReader reader, WitnessEffects effects)
    {
        // Newcomers have nothing to tell at first, so their first request waits a little.
        if (Committee.Previous!.Set.Contains(reader.Peer) || !TrustsPrevious || _tick - _begunAt >= limits.FetchTimeoutTicks)
        {
            // A peer that had not taken over when it was read may have done so since.
            bool isOutdated = !IsDone && reader.Whole?.TakenOver != Committee.Epoch;
            reader.Ask(new InventoryCursor(Committee.Epoch, unchecked(recall.Run.Value + (ulong)_tick)), isOutdated, _tick, effects);
        }
    }

    /// <summary>
    /// A quorum of the previous committee shares a correct signer with each of its certificates, and f + 1 that had taken
    /// over include one that knows all older epochs. So do f + 1 present members that have taken over.
    /// </summary>
    private bool IsEnough(Predicate<InventoryReader.Pass> isSatisfied)
    {
        Committee previous = Committee.Previous!;
        (WitnessSet closed, WitnessSet knowing, WitnessSet done) = (WitnessSet.Empty.With(roster.Self), WitnessSet.Empty, WitnessSet.Empty);
        knowing = Level == previous.Epoch ? closed : knowing;
        foreach (InventoryReader reader in _readers)
        {
            if (reader.Whole is { } pass && isSatisfied(pass))
            {
                closed = closed.With(reader.Peer);
                knowing = pass.TakenOver.Value >= previous.Epoch.Value ? knowing.With(reader.Peer) : knowing;
                done = pass.TakenOver == Committee.Epoch ? done.With(reader.Peer) : done;
            }
        }

#if PLANTED
        if (Crypto.Planted.Is("newcomers-count-as-old") && closed.Count >= previous.Size.Quorum)
        {
            return true;
        }
#endif
        return Committee.CountIn(done) >= Committee.Size.OneCorrect
            || (TrustsPrevious && previous.CountIn(closed) >= previous.Size.Quorum && previous.CountIn(knowing) >= previous.Size.OneCorrect);
    }

    /// <summary>Drops the entries that are satisfied, and returns the batches that would satisfy the others.</summary>
    private List<BatchRef> Missing(InventoryReader.Entries entries)
    {
        entries.Open.RemoveAll(batch => IsStored(batch) || streams.Find(batch.Stream)?.Witness.IsKept(batch) == true);
        entries.Tip = entries.Tip is { } tip && !IsStored(tip) ? tip : null;

        // The tip's certificate usually comes by W8. If it cannot be confirmed, keeping the batches is as safe.
        BatchRef? below = entries.Tip is { } wanted && !IsDone && streams.Find(wanted.Stream) is { } stream ? stream.Witness.HighestNotKept(wanted) : entries.Tip;
        return below is { } batch ? [.. entries.Open, batch] : entries.Open;
    }

    private void Advance(CommitGroup open, WitnessEffects effects)
    {
        foreach (InventoryReader reader in _readers)
        {
            for (int left = Math.Min(reader.Whole?.Turns.Count ?? 0, StreamsPerTickMax); left > 0; left--)
            {
                TakeTurn(reader, open, effects);
            }
        }

        if (!IsDone && _readers.Length > 0 && IsEnough(pass => pass is { Streams.Count: 0, Retired.Count: 0 }))
        {
            Level = Committee.Epoch;
            effects.Records.Add(new TakenOverRecord(Level));
            open.TakenOver = Level;
            Begin(effects);
        }

#if PLANTED
        if (Crypto.Planted.Is("leavers-released-early"))
        {
            Released = new WitnessSet(ulong.MaxValue);
            return;
        }
#endif
        if (IsDone && Array.Exists(_readers, reader => reader.IsAbsorbed))
        {
            Released = new WitnessSet(Released.Bits | SetOf(reader => reader.IsAbsorbed).Bits);
            _readers = Array.FindAll(_readers, reader => !reader.IsAbsorbed);
        }

        ChooseSources();
    }

    private void TakeTurn(InventoryReader reader, CommitGroup open, WitnessEffects effects)
    {
        InventoryReader.Pass pass = reader.Whole!;
        StreamId id = pass.Turns.Dequeue();
        InventoryReader.Entries entries = pass.Streams[id];
        if (!IsDone)
        {
            StreamWitness? stream = streams.Find(id)?.Witness;
            bool isTipOverdue = _tick - reader.FirstWholeAt > 2 * limits.FetchTimeoutTicks;
            foreach (BatchRef batch in Missing(entries).Where(batch => isTipOverdue || !(batch.Sequence <= entries.Tip?.Sequence)).ToArray())
            {
                if (batch.Sequence.Value < (stream?.Limit ?? 2 * (ulong)Committee.Limits.WindowSlots) && stream?.TryKeep(batch, open, effects) != true)
                {
                    _fetches.Want(batch, reader.Peer, _tick, effects);
                }
            }
        }

        if (Missing(entries).Count > 0)
        {
            pass.Turns.Enqueue(id);
            return;
        }

        pass.Streams.Remove(id);
        reader.OnProgress(_tick);
    }

    /// <summary>
    /// A peer may have forgotten its acks in an incarnation that it retired (W11), so nobody who relies on its inventory
    /// may ack there. A faulty peer could retire anything, so the others first get some time to make a quorum without it.
    /// </summary>
    private void AdoptRetired(InventoryReader reader, WitnessEffects effects)
    {
        if (IsDone || reader.Whole is not { Retired.Count: > 0 } pass)
        {
            return;
        }

        long waited = (_tick - reader.FirstWholeAt) / limits.FetchTimeoutTicks;
        ulong counterMax = (ulong)streams.NowMs + (waited >= FutureTimeouts ? 2 * Incarnation.AheadMax : 0);
        for (int place = pass.Retired.Count - 1; place >= 0; place--)
        {
            StreamHeader header = pass.Retired.GetAt(place).Value;
            if (incarnations.IsRetired(header) || incarnations.IsBarred(header) || (waited >= 1 && header.Incarnation.Counter <= counterMax))
            {
                incarnations.Bar(header, effects);
                pass.Retired.RemoveAt(place);
            }
        }
    }

    private void ChooseSources()
    {
        WitnessSet leaving = SetOf(reader => IsLeaving(reader.Peer) && _tick - reader.HeardAt < LeaverTimeouts * limits.FetchTimeoutTicks);
        if (leaving != _leavingSources)
        {
            roster.FetchAlsoFrom(_leavingSources = leaving);
        }
    }
}
