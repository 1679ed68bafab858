using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>A witness without threads: role, journal and store, one input after the other (W1: append → flush → sign → send).</summary>
/// <remarks>
/// Life: <see cref="Start"/>; then <see cref="Apply"/> and <see cref="Tick"/> in any order; <see cref="Seal"/> whenever it suits, each commit performed and handed to
/// <see cref="OnDurable"/> before the next is sealed. The host decides when and on which thread; after an exception of the journal nothing here may be called again.
/// </remarks>
internal sealed class WitnessDriver
{
    private readonly WitnessRole _role;
    private readonly WitnessJournal _journal;
    private readonly BatchStore _store;
    private readonly IWitnessOutputs _outputs;
    private readonly WitnessEffects _effects = new();
    private readonly Repairs _repairs;
    private readonly DelayedAcks _delayedAcks;
    private readonly UnconfirmedInputs _unconfirmed;
    private readonly Func<StreamId, Sequence> _replicatedEnd;
    private readonly PublisherTips _publisherTips = new();
    private readonly TakeOverGaps _gaps = new();
    private CommitBodies _open = new();
    private CommitBodies _sealed = new();
    private JournalCommit? _outstanding;
    private JournalCommit? _checkpoint; // sealed, and not yet taken by the host
    private DirectorySync? _sync;
    private volatile ServedTopics? _served;
    private ulong _durableMark;
    private volatile bool _isServingReaders;
    private volatile WitnessState _state = WitnessState.Recovering;

    /// <param name="role">Replayed, with the journal and the store, by <see cref="WitnessJournal.Open"/>.</param>
    /// <param name="journal">Open.</param>
    /// <param name="store">What it indexes.</param>
    /// <param name="outputs">Where everything leaves.</param>
    public WitnessDriver(WitnessRole role, WitnessJournal journal, BatchStore store, IWitnessOutputs outputs)
    {
        _repairs = new Repairs(journal, store, outputs, () => role.Sources);
        _unconfirmed = new UnconfirmedInputs(certificate => role.Believes(certificate, _effects));
        Growth = new GrowthWatch(() => [.. role.UsedLimits(), .. Directory?.UsedLimits ?? []], outputs.Log)
        {
            Shares = () => Quotas?.Ledger.Uses ?? [],
        };
        _delayedAcks = new DelayedAcks(store);
        _replicatedEnd = role.Floors.ReplicatedEnd;
        role.FetchOnlyIf(stream => Space?.HasRoomFor(stream) != false);
        role.Floors.MayDelete = topic => journal.HasRetention(topic) || Directory?.MayDelete(topic) == true;
        role.IsDamaged = stream => store.Damages.IsAnyIn(stream, Sequence.Zero, new Sequence(Sequence.MaxValue));
        _role = role;
        _journal = journal;
        _store = store;
        _outputs = outputs;
        _durableMark = journal.Journal.DurableMark;
    }

    /// <summary>The last durable commit. Any thread reads it.</summary>
    public Mark DurableMark => new(Volatile.Read(ref _durableMark));

    /// <summary>The clients that wait for this witness to store a certificate that they wrote back (R5).</summary>
    public PendingWriteBacks WriteBacks { get; } = new();

    /// <summary>Sees the commits that are performed here before a checkpoint (S2), before anything follows from them: for those who check.</summary>
    public Action<JournalCommit>? Performed { get; init; }

    /// <summary>S2: a checkpoint at the next tick that finds no commit under way, whether much was deleted or not: for those who check.</summary>
    public bool IsCheckpointWanted { get; set; }

    /// <summary>Sees what each input made the role decide, before any of it is performed: for checkers and metrics.</summary>
    public Action<WitnessEffects>? Decided { get; init; }

    /// <summary>Sees the certificates of repairs, which the role does not decide, when their records are appended: for those who check.</summary>
    public Action<VerifiedCertificate>? Mended
    {
        init => _repairs.Mended = value;
    }

    /// <summary>Evidence kept, offenders counted once. Any thread reads it.</summary>
    public long EvidenceCount => _journal.EvidenceCount;

    /// <summary>The host has started it. Without one, the witness only follows its peers' purges.</summary>
    public DirectoryKeeper? Directory
    {
        get;
        init => _role.Directory = field = value;
    }

    /// <summary>The host has started it. Without one, no share limits anybody.</summary>
    public DiskQuotas? Quotas { get; init; }

    /// <summary>Null if the disk never fills.</summary>
    public DiskSpace? Space { get; init; }

    public GrowthWatch Growth { get; }

    public RecordCounts Recorded { get; } = new();

    /// <summary>The batches whose records are not on disk yet. Any thread reads it.</summary>
    public int UnflushedBatches => _open.Count + _sealed.Count;

    /// <summary>Acks wait for <see cref="TellPeers"/>.</summary>
    public bool IsDelayingAcks => !_delayedAcks.IsEmpty;

    /// <inheritdoc cref="DelayedAcks.Oldest"/>
    public Mark? OldestDelayed => _delayedAcks.Oldest;

    /// <inheritdoc cref="TickSchedule.Plan"/>
    public int TicksUntilDue => _journal.IsIdle && _delayedAcks.IsEmpty && _publisherTips.IsEmpty && _unconfirmed.IsEmpty
        && _sync?.IsIdle != false && _repairs.IsIdle && Directory?.IsIdle != false && Quotas?.IsIdle != false && !IsCheckpointWanted
            ? _role.TicksUntilDue
            : 1;

    /// <summary>Whether it acks. Any thread reads it.</summary>
    public WitnessState State => _state;

    /// <summary>E10: whether it is a member that has taken over, so that clients may rely on what it lists. Any thread reads it.</summary>
    public bool IsServingReaders => _isServingReaders;

    /// <summary>D11: tells whether readers may get a topic's messages. Any thread calls it.</summary>
    public bool MayServe(Topic topic) => _served?.Contains(topic) ?? Directory is null;

    /// <summary>A run begins.</summary>
    /// <param name="run">Its name.</param>
    /// <param name="isMemoryLost">W9: there were others, of which nothing is left.</param>
    /// <param name="newest">The newest committee that the witness's files know, which may be later than the journal's.</param>
    public void Start(Run run, bool isMemoryLost = false, Committee? newest = null)
    {
        _journal.Barrier = _sync = Directory is null ? null : new DirectorySync(Directory, _role, _outputs);
        _sync?.Start(run);
        _role.Start(run, _effects);
        _role.Changes.OnCommittee(newest ?? _role.Committee, _effects);
        if (isMemoryLost)
        {
            _role.LoseMemory(_effects);
        }

        Perform();
        Purge();
        if (_sync is not null)
        {
            ServedTopics served = new(Directory!, _sync, _store, _outputs);
            served.Update();
            _served = served;
        }
    }

    private void Purge()
    {
        if (Directory?.TakePurges(_role) is [_, ..] due)
        {
            _role.Purges.Purge(due, _effects);
            Perform();
        }
    }

    public bool IsStored(Slot slot) => _store.IsStored(slot);

    public void Apply(CoreInput input)
    {
        if (input is InquiryInput && !_isServingReaders)
        {
            // E10: its answer could hide what was certified. The publisher asks again.
            input.Free();
        }
        else if (_role.Committee.Epoch != Epoch.Zero && _unconfirmed.TryDefer(input))
        {
            Perform();
        }
        else
        {
            ApplyNow(input);
        }

        if (input is BatchAnswerInput)
        {
            ApplyConfirmed();
        }
    }

    private void ApplyConfirmed()
    {
        if (!_unconfirmed.IsEmpty)
        {
            _unconfirmed.Resume(ApplyNow);
            Perform();
        }
    }

    private void ApplyNow(CoreInput input)
    {
        int recorded = _open.Count;
        if (input is RepairInput repair && repair.Apply(_repairs) is { } mended)
        {
            _open.Add(mended);
            _open.Keep(input);
            return;
        }

        _sync?.OnInput(input);
        _served?.Update();
        if (input is BatchInput offered && !HasRoomFor(offered))
        {
            _role.Conflicts.OnBatchWithoutRoom(offered.Batch.Statement, _effects);
        }
        else
        {
            input.Apply(_role, _effects);
        }

        Perform();
        if (input.Answer(_store) is { } answer)
        {
            AfterDurable(answer);
        }

        BatchInput? brought = input as BatchInput;
        if (brought is not null && _open.Count > recorded && _open.Contains(brought.Batch))
        {
            _open.Keep(input);
            return;
        }

        // The role bounds what it holds, and gives back what it holds no more. What is ignored is given back at once: who sends megabytes of it is faster than the garbage collector.
        if (brought is not null && !_role.Holds(brought.Batch))
        {
            brought.Batch.BodyOwner?.Dispose();
        }

        input.Free();
    }

    /// <summary>S5: a batch without room counts as lost on its way, so it is sent or fetched again.</summary>
    private bool HasRoomFor(BatchInput input) =>
        Space?.HasRoomFor(input.Batch.Statement.Statement.Header, isForTakeOver: input.Use == BatchUse.ToKeep) != false
        || _store.IsStored(input.Batch.Reference.Slot);

    /// <summary>The host calls this after each wait and before it applies anything. Unit: milliseconds since 1970.</summary>
    public void OnAwake(long nowMs) => _journal.AdvanceClock(nowMs);

    /// <summary>Time passed.</summary>
    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    public void Tick(long nowMs)
    {
        Quotas?.OnTick();
        Directory?.OnTick(nowMs);
        _served?.Update();
        Purge();
        _role.OnTick(nowMs, _effects);
        if (_delayedAcks.OnTick())
        {
            TellPeers();
        }

        if (_effects.PeerHeartbeat is not null && _delayedAcks.TakeUntold() is { } last)
        {
            Outgoing.Tell(null, last, _outputs);
        }

        Perform();
        _unconfirmed.OnTick();
        ApplyConfirmed();
        _publisherTips.TellTo(_outputs);
        _sync?.OnTick();
        _served?.Update();
        Space?.OnTick(_journal, _store);
        _journal.OnTick(nowMs, _replicatedEnd);
        _repairs.OnTick();
        Growth.OnTick();
        CheckpointIfDue();
    }

    /// <summary>Makes a commit of all records that wait; null when none does, or when the last commit is not durable yet.</summary>
    /// <param name="isProof">The last commit of a clean stop. It records the clock, and proves that the last records were durable.</param>
    public JournalCommit? Seal(bool isProof = false)
    {
        if (_checkpoint is { } checkpoint)
        {
            _checkpoint = null;
            return checkpoint;
        }

        if (isProof && _outstanding is null)
        {
            _journal.RecordClock();
            Quotas?.Consumers.Record();
        }

        if (_outstanding is not null || (isProof ? _journal.Journal.SealProof() : _journal.Journal.Seal()) is not { } commit)
        {
            return null;
        }

        _role.OnSealed(new Mark(commit.Mark));
        return Take(commit);
    }

    /// <summary>Acks for the peers were held long enough. The host calls it a few milliseconds after <see cref="OnDurable"/>; else the second tick does.</summary>
    public void TellPeers()
    {
        foreach (AckBundle acks in _delayedAcks.Take())
        {
            Outgoing.Tell(null, acks, _outputs);
        }
    }

    /// <summary>The commit sealed last was performed: acks leave, tips rise.</summary>
    /// <param name="commit">Which.</param>
    /// <param name="isAlone">No input waits behind it: the peers' acks may wait for <see cref="TellPeers"/>.</param>
    public void OnDurable(JournalCommit commit, bool isAlone = false)
    {
        OnLastDurable(commit);
        if (!commit.IsCheckpoint)
        {
            _role.OnDurable(new Mark(commit.Mark), _effects);
        }

        _sealed.Free();
        Perform(isAlone);
        _delayedAcks.DropStored();
        if (!isAlone)
        {
            TellPeers();
        }
    }

    /// <summary>The same at a clean stop: nothing of these records is told any more.</summary>
    public void OnLastDurable(JournalCommit commit)
    {
        _journal.OnDurable(commit);
        _outstanding = null;
        Volatile.Write(ref _durableMark, commit.Mark);
    }

    /// <summary>S2: between two commits, with all that waits made durable first, here. The checkpoint itself is a commit like any other, so the core waits for one flush, and not for what it writes.</summary>
    private void CheckpointIfDue()
    {
        if (!(_journal.IsCheckpointDue || IsCheckpointWanted) || _outstanding is not null)
        {
            return;
        }

        IsCheckpointWanted = false;

        while (Seal() is { } commit)
        {
            commit.Perform();
            Performed?.Invoke(commit);
            OnDurable(commit);
        }

        // W9: the role learns nothing of it. A root is signed only under a mark that a replay finds, whatever becomes of either copy.
        _checkpoint = Take(_journal.SealCheckpoint(_role));
        _outputs.Log.Checkpoint(_checkpoint.Bytes, _checkpoint.Mark);
    }

    private JournalCommit Take(JournalCommit commit)
    {
        (_open, _sealed) = (_sealed, _open);
        return _outstanding = commit;
    }

    /// <summary>W1, last sentence: what reveals records leaves when all that are appended so far are flushed.</summary>
    private void AfterDurable(Action answer)
    {
        if (_journal.Journal.PendingBytes > 0)
        {
            _open.Then(answer);
        }
        else if (_outstanding is not null)
        {
            _sealed.Then(answer);
        }
        else
        {
            answer();
        }
    }

    /// <summary>Records first, then what may leave; see <see cref="WitnessEffects"/>.</summary>
    private void Perform(bool isAlone = false)
    {
        Decided?.Invoke(_effects);
        _isServingReaders = _role.IsMember && _role.HasTakenOver;
#if PLANTED
        _isServingReaders |= Crypto.Planted.Is("serves-before-take-over");
#endif
        if (_effects.LostMemory is not null || _effects.NewCommittee is not null)
        {
            _delayedAcks.Clear();
        }

        if (_effects.NewCommittee is { } committee)
        {
            _outputs.OnCommittee(committee);
        }

        foreach (FetchOrder order in _effects.Abandoned)
        {
            _unconfirmed.Drop(order);
        }

        if (isAlone)
        {
            _delayedAcks.Delay(_effects.PeerAcks);
        }

        foreach (WitnessRecord record in _effects.Records)
        {
            _journal.Append(record);
            if (record is BatchRecord { Batch: { } batch })
            {
                _open.Add(batch);
                Recorded.OnRecorded(batch);
                Space?.OnRecorded(batch.Statement.Statement.Header, batch.Body.Length);
            }
            else if (record is PurgeRecord purge)
            {
                foreach (PurgeMark mark in purge.Marks)
                {
                    _outputs.Log.TopicPurged(mark.Topic.Name, mark.Counter);
                    _served?.OnPurged(mark.Topic);
                    _outputs.TopicRose(mark.Topic);
                }
            }
            else
            {
                _gaps.OnRecord(record, _outputs);
            }
        }

        foreach (StoredTip tip in _effects.StoredTips)
        {
            _store.OnStoredTip(tip);
            Recorded.OnStored(tip);
            Quotas?.OnStored(tip.Header);
            Directory?.OnStored(tip.Header);
            _served?.OnStored(tip.Header.Topic);
        }

        Show(!_role.IsMember ? (_role.HasLeft ? WitnessState.Left : WitnessState.Following)
            : _role.IsSilenced ? WitnessState.NotAcking
            : !_role.HasTakenOver ? WitnessState.TakingOver
            : _role.IsAsking ? WitnessState.Recovering
            : WitnessState.Serving);
        Outgoing.Perform(_effects, _outputs, _publisherTips, WriteBacks, _store);
        TipFork[] forks = [.. _effects.TipForks];
        _effects.Clear();
        foreach (TipFork fork in forks)
        {
            // C2: a tip that cannot be read is repaired, and the certificate comes again.
            if (_store.TryFind(fork.Tip.Stream, out StreamLog? log) && log.TryReadTip(out VerifiedCertificate? tip) && tip.Batch == fork.Tip)
            {
                _role.Conflicts.OnTipFork(tip, fork, _effects);
                Perform();
            }
        }
    }

    private void Show(WitnessState state)
    {
        if (state != _state || _effects.LostMemory is not null)
        {
            if (_state == WitnessState.TakingOver && _role.Changes.Unmerged.Count > 0)
            {
                _outputs.Log.SnapshotsNotMerged(string.Join(", ", _role.Committee.Members.Where(_role.Changes.Unmerged.Contains)));
            }

            // At every start, too: whoever reads only that log must find why it does not ack. And again when that lasts longer.
            switch (_state, state)
            {
                case (_, WitnessState.NotAcking):
                    long untilMs = Incarnation.TimeOf(_role.LostMemory!.Until);
                    _outputs.Log.DataLoss($"{DateTimeOffset.FromUnixTimeMilliseconds(untilMs):yyyy-MM-dd HH:mm}");
                    break;
                case (WitnessState.NotAcking, WitnessState.Serving):
                    _outputs.Log.DataLossOver();
                    break;
                case (_, WitnessState.Following):
                    _outputs.Log.Following();
                    break;
                case (_, WitnessState.Left):
                    _outputs.Log.Left(_role.Committee.Epoch.Value);
                    break;
                case (WitnessState.TakingOver, WitnessState.Serving):
                    _outputs.Log.TakenOver(_role.Committee.Epoch.Value);
                    if (_role.Committee.Change is { IsRestore: true })
                    {
                        // This take-over is part of a start, and scripts wait for the usual line.
                        _outputs.Log.Acknowledging();
                    }

                    break;
                case (_, WitnessState.Serving):
                    _outputs.Log.Acknowledging();
                    break;
                default:
                    break;
            }
        }

        _state = state;
    }
}
