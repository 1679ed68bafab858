using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>
/// E6: before a member acks in a stream, it makes sure that it has every batch that an earlier committee may have
/// certified there. E11: it then goes on to find out which leaving witnesses are no longer needed.
/// </summary>
internal sealed class TakeOver(Roster roster, KnownStreams streams, Recall recall, Fetches fetches, NodeLimits limits)
{
    private const int StreamsPerTickMax = 256;

    /// <summary>A leaving witness is a source for this many fetch timeouts after its last page.</summary>
    private const int LeaverTimeouts = 20;

    private Absorption? _absorption; // null in epoch 0
    private InventoryReader[] _readers = [];
    private WitnessSet _leavingSources;
    private long _tick;
    private long _begunAt;

    /// <summary>The newest epoch for which this witness has taken over.</summary>
    public Epoch Level { get; set; }

    public bool IsDone => Level == roster.Committee.Epoch;

    /// <summary>A leaver that is switched off is asked for ever, but that can wait for the next second.</summary>
    public bool IsIdle => _readers.Length == 0 || (IsDone && _leavingSources == WitnessSet.Empty);

    /// <summary>E8: whether the previous committee's word still counts. After data loss, its keys may be long retired.</summary>
    public bool TrustsPrevious => roster.IsMember && !IsDone && !recall.IsSilenced;

    /// <summary>B4: it is null unless the witness is taking over after a restore.</summary>
    public SnapshotMerge? Merge
    {
        get => field is not null && TrustsPrevious ? field : null;
        private set;
    }

    /// <summary>B4: the members whose inventories were not absorbed when the witness gave up waiting for them.</summary>
    public WitnessSet Unmerged { get; private set; }

    /// <summary>E11: the leaving witnesses whose tips are all stored here.</summary>
    public WitnessSet Released { get; private set; }

    public WitnessSet Read => SetOf(reader => reader.Wholes.Count > 0);

    public int PendingStreams => _readers.Select(reader => reader.Passes.FirstOrDefault()?.Streams.Count ?? 0).DefaultIfEmpty().Max();

    /// <summary>C3: the most entries that are held of one peer's inventory.</summary>
    public int PendingEntriesMax => _readers.Select(reader => reader.Pending).DefaultIfEmpty().Max();

    private Committee Committee => roster.Committee;

    /// <summary>Starts on the newest committee, after a change or a restart.</summary>
    public void Begin(WitnessEffects effects)
    {
        _absorption?.Abandon(effects);
        (Released, _begunAt) = (WitnessSet.Empty, _tick);
        roster.FetchAlsoFrom(_leavingSources = WitnessSet.Empty);
        IEnumerable<WitnessIndex> peers = roster.IsMember && Committee.Previous is { } previous ? previous.Members.Union(Committee.Members) : [];
        _readers = [.. peers.Where(peer => peer != roster.Self && (!IsDone || IsLeaving(peer))).Select(peer => new InventoryReader(peer, limits))];
        _absorption = Committee.Previous is null ? null : new Absorption(streams, _readers, limits);
        Merge = !IsDone && Committee.Change is { IsRestore: true } ? new SnapshotMerge(Committee, fetches, limits) : null;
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
        return IsDone || IsEnough((reader, pass) =>
            !pass.Streams.TryGetValue(header.Id, out InventoryEntries? entries) || _absorption!.IsAbsorbed(reader, entries, mustStore: false));
    }

    /// <summary>
    /// E5: tells whether this witness's own inventory names an open batch. Until it has taken over, the inventory leaves out
    /// what it has learned from others, or a faulty peer could make it grow faster than anybody can absorb it.
    /// </summary>
    public bool Names(BatchRef batch) => IsDone || _absorption?.IsLearned(batch) != true;

    /// <summary>S3: tells whether the floors of the previous committee count. A stream that was not copied whole may still need them.</summary>
    public bool CountsPreviousFloors(StreamWitness stream) =>
        TrustsPrevious || (roster.IsMember && Committee.Previous is not null && (stream.SetAside is not null || stream.ReservedOriginals.Any()));

    public void OnConnected(WitnessIndex peer, WitnessEffects effects)
    {
        if (ReaderOf(peer) is { } reader)
        {
            reader.OnConnected();
            Ask(reader, effects);
        }
    }

    /// <returns>True if the page completed an inventory, so that streams may have become clear.</returns>
    public bool OnPage(WitnessIndex peer, InventoryPage page, CommitGroup open, WitnessEffects effects)
    {
        if (ReaderOf(peer) is not { } reader)
        {
            return false;
        }

#if PLANTED
        page = Crypto.Planted.Is("open-batches-not-kept") ? page with { Open = [] } : page;
#endif
        bool isWhole = reader.OnPage(IsDone ? page with { Open = [], Prerequisites = null } : page, streams.IsStored, _tick);
        Ask(reader, effects);
        if (isWhole)
        {
            Advance(open, effects);
        }

        return isWhole;
    }

    /// <summary>A peer has named its floor in a stream.</summary>
    public void OnFloor(WitnessIndex peer, Slot floor)
    {
        foreach (InventoryPass pass in ReaderOf(peer)?.Passes ?? [])
        {
            pass.Streams.GetValueOrDefault(floor.Stream)?.Floor = floor.Sequence;
        }
    }

    /// <summary>Decides what is recorded of a batch that was fetched to be kept.</summary>
    public Keeping OnBatch(VerifiedStatement original) => IsDone ? Keeping.Nothing : _absorption!.OnBatch(original, _tick);

    /// <summary>Tells whether to reserve a batch of which a peer has given only the original.</summary>
    public bool OnOriginal(WitnessIndex peer, VerifiedStatement original) =>
        !IsDone && ReaderOf(peer) is { } reader && _absorption!.OnOriginal(reader, original, _tick);

    public void OnFetchEnded(FetchOrder order, CommitGroup open, WitnessEffects effects)
    {
        _absorption?.OnFetchEnded(order, ReaderOf(order.Peer), _tick);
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
        }

        Merge?.OnTick(SetOf(reader => reader.HeardAt is not null).With(roster.Self));
        Advance(open, effects);
    }

    private bool IsLeaving(WitnessIndex peer) => !Committee.Set.Contains(peer);

    private InventoryReader? ReaderOf(WitnessIndex peer) => Array.Find(_readers, reader => reader.Peer == peer);

    private WitnessSet SetOf(Predicate<InventoryReader> isIn) =>
        _readers.Aggregate(WitnessSet.Empty, (set, reader) => isIn(reader) ? set.With(reader.Peer) : set);

    private void Ask(InventoryReader reader, WitnessEffects effects)
    {
        // Newcomers have nothing to tell at first, so their first request waits a little.
        if (Committee.Previous!.Set.Contains(reader.Peer) || !TrustsPrevious || _tick - _begunAt >= limits.FetchTimeoutTicks)
        {
            // A peer that had not taken over when it was read may have done so since.
            bool isOutdated = !IsDone && !reader.Wholes.Exists(pass => pass is { IsOfNewEpoch: true, Streams.Count: 0 });
            reader.Ask(new InventoryCursor(Committee.Epoch, unchecked(recall.Run.Value + (ulong)_tick)), isOutdated, _tick, effects);
        }
    }

    /// <summary>
    /// A quorum of the previous committee shares a correct signer with each of its certificates, and f + 1 that had taken
    /// over include one that knows all older epochs. So do f + 1 present members that have taken over.
    /// </summary>
    private bool IsEnough(Func<InventoryReader, InventoryPass, bool> isSatisfied)
    {
        Committee previous = Committee.Previous!;
        (WitnessSet closed, WitnessSet knowing, WitnessSet done) = (WitnessSet.Empty.With(roster.Self), WitnessSet.Empty, WitnessSet.Empty);
        knowing = Level == previous.Epoch ? closed : knowing;
        foreach (InventoryReader reader in _readers.Where(reader => reader.ArePrerequisitesMet(streams)))
        {
            foreach (InventoryPass pass in reader.Wholes.Where(pass => isSatisfied(reader, pass)))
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
        bool hasReadPrevious = Merge is { } merge
            ? closed == Committee.Set || merge.HasStalled
            : TrustsPrevious && previous.CountIn(closed) >= previous.Size.Quorum && previous.CountIn(knowing) >= previous.Size.OneCorrect;
        return hasReadPrevious || Committee.CountIn(done) >= Committee.Size.OneCorrect;
    }

    private void Advance(CommitGroup open, WitnessEffects effects)
    {
        foreach (InventoryReader reader in _readers)
        {
            foreach (InventoryPass pass in reader.Passes)
            {
                for (int left = Math.Min(pass.Turns.Count, StreamsPerTickMax); left > 0; left--)
                {
                    TakeTurn(reader, pass, open, effects);
                }
            }
        }

        if (!IsDone && _readers.Length > 0 && IsEnough((_, pass) => pass.Streams.Count == 0))
        {
            Unmerged = SetOf(reader => Merge is { HasStalled: true } && !reader.IsAbsorbed);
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

    private void TakeTurn(InventoryReader reader, InventoryPass pass, CommitGroup open, WitnessEffects effects)
    {
        StreamId id = pass.Turns.Dequeue();
        InventoryEntries entries = pass.Streams[id];
        if (!IsDone && !_absorption!.IsAbsorbed(reader, entries, mustStore: false))
        {
            _absorption.Pursue(reader, entries, _tick, open, effects);
        }

        if (_absorption!.IsAbsorbed(reader, entries, mustStore: IsDone || Merge is not null)
            && !_absorption.AwaitsCertificate(entries, fetches.HasRoomFor))
        {
            pass.Remove(id);
            reader.OnProgress(_tick);
        }
        else
        {
            pass.Turns.Enqueue(id);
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
