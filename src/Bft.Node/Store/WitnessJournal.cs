using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Node;

/// <summary>A witness's records in its journal. What is appended is indexed at once, and visible in the store when its tip is durable.</summary>
internal sealed class WitnessJournal : IDisposable
{
    /// <summary>Resolution of the times that certificates are stored with. Unit: milliseconds.</summary>
    public const long ClockStep = RetentionPolicy.ClockStepMs;

    /// <summary>While data approaches an age limit, a crash loses at most this much of the clock, and a sixteenth of the limit.</summary>
    private const long ClockLossMaxMs = 600_000;

    private readonly BatchStore _store;
    private readonly Committee _committee;
    private readonly WitnessIndex _self;
    private readonly long _segmentBytes;
    private readonly long _paddingBytesMax;
    private SteadyClock _clock;
    private readonly Retention? _retention;
    private readonly List<byte[]> _evidence; // bound: one per offender, and stream of an offender
    private readonly Queue<(ulong Mark, Deletion Deletion)> _deletions = new(); // bound: two per stream
    private readonly Queue<(ulong Mark, Action Apply)> _mended = new(); // bound: what is appended and not durable
    private long _clockRecorded;
    private long _looked;
    private long _storedSinceLook;
    private long _deletedBytes;
    private long _paddingBytes;
    private long _purgedBytes;
    private int _compactingCheckpoints; // that are still due
    private long _scarceLookAt;
    private readonly SortedSet<long> _superseded; // segments of earlier checkpoints, some of which hold pages that are named still; bound: the archive
    private HashSet<long> _named = []; // segments with pages that the last checkpoint names
    private List<IndexPage> _sealedPages = []; // of the checkpoint that is being written
    private bool _isCopyLost;
    private List<long> _wanted = []; // segments that the last compaction chose
    private bool _hasAll;
    private bool _isSharedDue;
    private bool _isDeletionDue;
    private long _evidenceCount;

    private WitnessJournal(Journal journal, BatchStore store, JournalOptions options, Committee committee, WitnessIndex self, WitnessReplay replay, Func<Topic, RetentionPolicy>? retention)
    {
        Journal = journal;
        _store = store;
        _committee = committee;
        _self = self;
        _segmentBytes = options.SegmentBytes;
        _paddingBytesMax = options.PaddingBytesMax;
        _clock = new SteadyClock(replay.Clock);
        _clockRecorded = replay.Clock;
        _evidence = replay.Evidence;
        List<byte[]> directory = replay.Directory;
        Directory = () => directory;
        _retention = retention is null ? null : new Retention(store, retention);
        _superseded = [.. replay.Superseded];
        PagesRead = replay.PagesRead;
        _hasAll = replay.HasAll;
        IsNew = !replay.HasIdentity;
    }

    /// <summary>The start found, and truncated, a tail that was never durable (W9).</summary>
    public bool WasTailCut => Journal.WasTailCut;

    /// <summary>S2: pages of indexes that the start read instead of records.</summary>
    public int PagesRead { get; }

    /// <summary>For sealing, performing and completing commits; records are appended here.</summary>
    public Journal Journal { get; }

    /// <summary>The steady clock by which certificates are stored, in milliseconds. Any thread reads it.</summary>
    public long ClockMs => _clock.Elapsed;

    /// <summary>Offenders proven in the records replayed and appended.</summary>
    public long EvidenceCount => Volatile.Read(ref _evidenceCount);

    /// <summary>S2: a start would replay nearly a segment (a little less: or the next one would be begun for a commit or two); or enough was deleted that a checkpoint gives back more than it costs; or a copy of the last one is damaged. Seal one when all is durable.</summary>
    public bool IsCheckpointDue => Journal.IsTwinMissing || _isCopyLost || _store.Pages.HasLostCopy
        || Journal.BytesSinceCheckpoint >= Math.Max(_segmentBytes - (_segmentBytes / 16), 8 * Journal.CheckpointBytes)
        || IsCompactionDue || Journal.Tier?.HasArrivals == true;

    /// <summary>
    /// D6: returns the directory's records for a checkpoint. Until the host sets it, these are the replayed ones.
    /// </summary>
    internal Func<IEnumerable<byte[]>> Directory { get; set; }

    /// <inheritdoc cref="Compaction.MissingSegments"/>
    internal long[] MissingSegments { get; private set; } = [];

    /// <summary>The next tick has nothing to do that cannot wait for a second.</summary>
    internal bool IsIdle => Journal.IsQuiet && !_isDeletionDue && !_isSharedDue && _storedSinceLook < _segmentBytes / 4
        && _retention?.Pending.IsEmpty != false && !IsCheckpointDue;

    private bool IsCompactionDue => _compactingCheckpoints > 0
        || _deletedBytes >= Math.Max(_segmentBytes, 2 * Journal.CheckpointBytes)
        || _paddingBytes >= Math.Max(_paddingBytesMax, 4 * Journal.CheckpointBytes);

    /// <summary>Opens or creates the journal of a directory; its records rebuild the role and the store (W9).</summary>
    /// <param name="disk">The directory.</param>
    /// <param name="options">Of the journal.</param>
    /// <param name="committee">Whose witness.</param>
    /// <param name="self">Which.</param>
    /// <param name="scheme">For evidence.</param>
    /// <param name="role">Empty.</param>
    /// <param name="store">Empty.</param>
    /// <param name="retention">S2: what is deleted, by topic. Default: nothing.</param>
    /// <exception cref="ForeignJournalException">The journal is another cluster's or another witness's.</exception>
    /// <exception cref="JournalDamageException">Records that were durable are lost, or contradict each other.</exception>
    /// <exception cref="JournalMismatchException">A file of another journal, or of another format version.</exception>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static WitnessJournal Open(
        IDisk disk, JournalOptions options, Committee committee, WitnessIndex self, ISignatureScheme scheme, WitnessRole role, BatchStore store, Func<Topic, RetentionPolicy>? retention = null)
    {
        ArgumentNullException.ThrowIfNull(committee);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(role);
        ArgumentNullException.ThrowIfNull(store);
        using WitnessReplay replay = new(disk, committee, self, scheme, role, store);
        WitnessJournal journal = new(Journal.Open(disk, options, replay), store, options, committee, self, replay, retention) { _evidenceCount = replay.Evidence.Count };
        replay.Complete(isCheckpointSafe: !journal.Journal.IsTwinMissing);
        store.Attach(journal.Journal);
        journal._retention?.Start();

        // Otherwise a witness that restarts before it has deleted a whole segment would never give the space back.
        Compaction compaction = new(store, journal.Journal);
        journal._deletedBytes = compaction.DeletedBytes(options.SegmentBytes, wasCompacted: !journal._hasAll || store.HasPurges);
        journal._paddingBytes = compaction.PaddingBytes(options.PaddingBytesMax);
        journal.MissingSegments = compaction.MissingSegments();
        journal.OnPurged(replay.PurgedBytes);
        journal.Journal.Tier?.Plan = TierPlan.Of(journal.Journal, store, wanted: []);
        if (!replay.HasIdentity)
        {
            journal.Journal.Append((byte)WitnessRecordKind.Identity, WitnessRecords.Identity(committee.Cluster, self));
        }

        return journal;
    }

    /// <summary>Adds a record to the next commit. The body of a batch stays unchanged until that commit is durable.</summary>
    public void Append(WitnessRecord record)
    {
        switch (record)
        {
            case BatchRecord batch:
                byte[] head = WitnessRecords.BatchHead(batch.Batch.Statement, batch.AckBase);
                JournalPosition statementAt = Journal.Append((byte)WitnessRecordKind.Batch, head, head.AsMemory(WitnessRecords.BatchHeadFixedLength));
                JournalPosition bodyAt = Journal.Append((byte)WitnessRecordKind.Body, [], batch.Batch.Body);
                _store.OnBatch(batch.Batch.Statement, batch.AckBase, statementAt, bodyAt);
                _storedSinceLook += bodyAt.Length;
                break;
            case CertificateRecord certificate:
                RecordClock();
                ReadOnlyMemory<byte> bytes = certificate.Certificate.Certificate.Bytes;
                _store.OnCertificate(certificate.Certificate, Journal.Append((byte)WitnessRecordKind.Certificate, bytes.Span, bytes), _clockRecorded);
                break;
            case AckRecord ack:
                Journal.Append((byte)WitnessRecordKind.Ack, WitnessRecords.BatchHead(ack.Statement, ack.Base));
                _store[ack.Statement.Reference.Stream].TryAck(ack.Statement.Reference, ack.Base);
                break;
            case ReservedRecord reserved:
                Journal.Append((byte)WitnessRecordKind.Reserved, HeadOf(record).Head);
                _store.OnReserved(reserved.Original);
                break;
            case EvidenceRecord evidence:
                byte[] encoded = evidence.Evidence.Evidence.Encode();
                Journal.Append((byte)WitnessRecordKind.Evidence, encoded);
                _evidence.Add(encoded);
                Volatile.Write(ref _evidenceCount, _evidence.Count);
                break;
            case ForgottenRecord forgotten:
                Journal.Append((byte)WitnessRecordKind.Forgotten, WitnessRecords.Stream(forgotten.Stream));
                _deletedBytes += _store.Forget(forgotten.Stream);
                break;
            case PurgeRecord purge:
                Journal.Append((byte)WitnessRecordKind.Purge, HeadOf(record).Head);
                OnPurged(_store.Purge(purge.Marks));
                break;
            case FloorRecord floor:
                Journal.Append((byte)WitnessRecordKind.Skip, WitnessRecords.Of(floor.Header, CheckpointRecords.Number((long)floor.Floor.Value)));
                _store.Skip(floor.Header, floor.Floor);
                break;
            case SkippedRecord skipped:
                byte[] statement = WitnessRecords.BatchHead(skipped.Statement, null);
                _store.OnSkipped(skipped.Statement, Journal.Append((byte)WitnessRecordKind.Skipped, statement, statement.AsMemory(WitnessRecords.BatchHeadFixedLength)));
                break;
            case JumpRecord jump:
                RecordClock();
                ReadOnlyMemory<byte> proof = jump.Certificate.Certificate.Bytes;
                WitnessRecordKind jumpKind = jump.KeepsStored ? WitnessRecordKind.Hole : WitnessRecordKind.Jump;
                _store.OnJump(jump, Journal.Append((byte)jumpKind, WitnessRecords.Of(jump.Header, proof.Span), proof), _clockRecorded);
                break;
            default:
                (WitnessRecordKind kind, byte[] of) = HeadOf(record);
                Journal.Append((byte)kind, of);

                // Each release record replaces the one before, and a key can write them without any batch.
                _deletedBytes += record is ReleaseRecord release && HasRetention(release.Header.Topic) ? of.Length : 0;
                break;
        }
    }

    /// <summary>A stored slot whose record is damaged: what a peer sent in its place lies here from now on, once it is durable. The body stays unchanged until then.</summary>
    /// <param name="statement">Of the batch that is certified in the slot.</param>
    /// <param name="body">Its own; not kept below the floor.</param>
    public void AppendMended(VerifiedStatement statement, ReadOnlyMemory<byte> body)
    {
        ArgumentNullException.ThrowIfNull(statement);
        Slot slot = statement.Reference.Slot;
        StreamLog log = _store[slot.Stream];
        bool hasBody = slot.Sequence >= log.Planned.Floor && log.HasBody(slot.Sequence);
        byte[] original = WitnessRecords.BatchHead(statement, null);
        JournalPosition at = Journal.Append((byte)WitnessRecordKind.MendedSlot, WitnessRecords.MendedSlot(slot, hasBody), original.AsMemory(WitnessRecords.BatchHeadFixedLength));
        StoredSlot stored = hasBody ? StoredSlot.At(at, Journal.Append((byte)WitnessRecordKind.Body, [], body)) : StoredSlot.At(at);
        OnMended(new DamagedPart(slot.Stream, slot.Sequence), () => log.Mend(slot.Sequence, stored));
    }

    /// <summary>The same of a certificate, whose own slot is stored.</summary>
    /// <param name="certificate">Covers all from the first slot on.</param>
    /// <param name="from">A slot right above one that another certificate names, or the first that is kept.</param>
    public void AppendMended(VerifiedCertificate certificate, Sequence from)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        StreamLog log = _store[certificate.Batch.Stream];
        ReadOnlyMemory<byte> bytes = certificate.Certificate.Bytes;
        JournalPosition at = Journal.Append((byte)WitnessRecordKind.MendedCertificate, WitnessRecords.MendedCertificate(from, certificate.Certificate), bytes);
        Sequence damaged = log.RangeFrom(from)!.Value.To;
        if (certificate.Batch.Sequence >= damaged)
        {
            OnMended(new DamagedPart(log.Header.Id, damaged, IsCertificate: true), Mend);
        }
        else
        {
            _mended.Enqueue((Journal.NextMark, Mend)); // a part of what it covered
        }

        // It also replaces the certificates of other ranges that it covers, which would be fetched for ever if they stayed marked.
        for (Sequence slot = from; slot <= certificate.Batch.Sequence; slot = slot.Following)
        {
            if (new DamagedPart(log.Header.Id, slot, IsCertificate: true) is var replaced && _store.Damages.Contains(replaced))
            {
                OnMended(replaced, () => { });
            }
        }

        void Mend() => log.Mend(from, certificate.Batch.Sequence, at);
    }

    /// <summary>A segment reads back wrong while all that it says is known here. If a start would read it, a checkpoint is due, after which none does.</summary>
    /// <returns>Whether a start would.</returns>
    public bool OnDamaged(long segment)
    {
        bool isNeeded = Journal.Segments.Any(each => each.Segment == segment);
        isNeeded |= _store.MovePages(page => page.At.Segment == segment || page.At.Segment + 1 == segment);
        _isCopyLost |= isNeeded;
        return isNeeded;
    }

    /// <summary>Time passed: floors that are durable come into force, and retention decides on new ones, whose records wait for the next commit (S2).</summary>
    /// <param name="now">The clock. Unit: milliseconds since 1970.</param>
    public void OnTick(long now) => OnTick(now, static _ => new Sequence(Sequence.MaxValue));

    /// <summary>The same for a witness that has peers: retention keeps what they may still need (S2).</summary>
    /// <param name="now">The clock. Unit: milliseconds since 1970.</param>
    /// <param name="replicatedEnd">See <see cref="PeerFloors.ReplicatedEnd"/>.</param>
    public void OnTick(long now, Func<StreamId, Sequence> replicatedEnd)
    {
        _clock.OnTick(now);
        ApplyDurableDeletions();
        if (_isDeletionDue)
        {
            // Segments that were given up are deleted by the next commit, which a quiet witness would never make.
            _isDeletionDue = false;
            AppendClock();
        }

        ReclaimIfScarce();
        if (_retention is null)
        {
            return;
        }

        if (TryPlan([]) && !_isSharedDue && (_clock.Elapsed - _looked >= ClockStep || _storedSinceLook >= _segmentBytes / 4))
        {
            _looked = _clock.Elapsed;
            _storedSinceLook = 0;
            _isSharedDue = true;
            TryPlan(_retention.Decide(_clock.Elapsed, replicatedEnd, Rules?.Invoke()));
        }

        if (_isSharedDue && _retention.Pending.IsEmpty)
        {
            _isSharedDue = false;
            TryPlan(_retention.DecideShared(SharedRetention, _clock.Elapsed, replicatedEnd));
        }

        if (_looked != _clock.Elapsed)
        {
            return;
        }

        // A quiet witness writes no certificates, so without this each restart would make its data young again.
        if (_retention.ShortestRunningAge is { } age && _clock.Elapsed - _clockRecorded >= Math.Min(age.TotalMilliseconds / 16, ClockLossMaxMs))
        {
            RecordClock();
        }
    }

    /// <summary>S5: the free space while the disk is nearly full, and otherwise null.</summary>
    internal long? ScarceBytes { get; set; }

    internal SharedRetention? SharedRetention { get; set; }

    /// <summary>Returns another object whenever a topic's policy may have changed. Without it, each look asks for the policies.</summary>
    internal Func<object>? Rules { get; set; }

    internal IDeletionBarrier? Barrier { get; set; }

    /// <summary>Whether this run has created the journal.</summary>
    internal bool IsNew { get; }

    /// <summary>Gives this run's certificates later times than all before them. Call it before the first tick.</summary>
    public void SeparateRun() => _clock = new SteadyClock(_clock.Elapsed + ClockStep);

    /// <summary>Advances the clock between two ticks, so that what is stored right after a stall gets the present time (R9).</summary>
    internal void AdvanceClock(long now) => _clock.OnTick(now);

    /// <summary>S2: adds the time for which the witness has run to the next commit, if a second has passed since it was last added.</summary>
    public void RecordClock()
    {
        if (_clock.Elapsed - _clockRecorded >= ClockStep)
        {
            AppendClock();
        }
    }

    /// <summary>S2: makes the commit of a checkpoint, to be performed like any other. Once something was deleted it first moves what nearly empty segments still hold, a little at a time: synchronous.</summary>
    /// <param name="role">All of whose records are durable, and it knows.</param>
    /// <exception cref="InvalidOperationException">Records wait, or a commit is not durable yet.</exception>
    /// <exception cref="DiskException">The journal is poisoned; what was durable is.</exception>
    public JournalCommit SealCheckpoint(WitnessRole role)
    {
        ArgumentNullException.ThrowIfNull(role);
        if (!Journal.IsQuiet)
        {
            throw new InvalidOperationException("Some records are pending. Make them durable first.");
        }

        ApplyDurableDeletions();
        _store.DropStoredReservations();
        Compaction compaction = new(_store, Journal);
        Journal.Tier?.HasArrivals = false;
        _hasAll &= !IsCompactionDue;
        if (!_hasAll && !(ScarceBytes is { } free ? compaction.Reclaim(_segmentBytes, free) : compaction.Run(_segmentBytes)))
        {
            _deletedBytes = 0;
            _paddingBytes = 0;
        }

        _compactingCheckpoints = Math.Max(0, _compactingCheckpoints - 1);
        _wanted = compaction.Wanted;
        compaction.MergePages();
        _superseded.UnionWith(Journal.CheckpointSegments);
        _store.Pages.HasLostCopy = false; // before the pages are looked at, because a reader may find another at any time
        Snapshot snapshot = TakeSnapshot(role);
        JournalCommit commit = Journal.SealCheckpoint(snapshot.AppendTo);
        _sealedPages = snapshot.Place(_store.Pages);
        _named = compaction.PageSegments();
        _isCopyLost = false;
        return commit;
    }

    /// <summary>The commit was performed. After a checkpoint, segments that nothing needs are given up (S2).</summary>
    /// <exception cref="JournalPoisonedException">It failed.</exception>
    public void OnDurable(JournalCommit commit)
    {
        ArgumentNullException.ThrowIfNull(commit);
        Journal.OnDurable(commit);
        _isDeletionDue = false;
        _paddingBytes += Math.Max(0, BlockHeader.Alignment - commit.Bytes);
        _sealedPages.ForEach(static page => page.Unpin());
        _sealedPages.Clear();
        ApplyDurableDeletions(); // first: what is mended below a floor has no body, and must not be read as if it had an empty one
        while (_mended.TryPeek(out (ulong Mark, Action Apply) next) && next.Mark <= commit.Mark)
        {
            _mended.Dequeue();
            next.Apply();
        }

        if (commit.IsCheckpoint)
        {
            HashSet<long> needed = [.. _named, .. _store.Use.Measure(_store.Streams).Keys];
            long[] dropped = [.. (_hasAll ? _superseded : Journal.Archive).Where(segment => !needed.Contains(segment))];
            Journal.DropArchived(dropped);
            _superseded.ExceptWith(dropped);
            _isDeletionDue = dropped.Length > 0 && !_hasAll;
            Journal.Tier?.Plan = TierPlan.Of(Journal, _store, _wanted);
        }
    }

    public void Dispose() => Journal.Dispose();

    /// <summary>U2: each position replaces the one before, so its bytes count as deleted.</summary>
    internal void AppendDone(StreamLog log)
    {
        foreach (byte[] head in log.Done.Select(position => position.Encode(log.Header.Id)))
        {
            Journal.Append((byte)WitnessRecordKind.Done, head);
            _deletedBytes += head.Length;
        }
    }

    internal bool HasRetention(Topic topic) => _retention?.Limits(topic) == true;

    internal void AppendDirectory(byte[] part) => Journal.Append((byte)WitnessRecordKind.Directory, part);

    /// <summary>
    /// X2: an admin expects the space back now. The first checkpoint ends the present segment, and the second compacts
    /// it.
    /// </summary>
    private void OnPurged(long bytes)
    {
        _deletedBytes += bytes;
        _purgedBytes += bytes;
        if (_purgedBytes >= Math.Max(_segmentBytes / 64, 4 * Journal.CheckpointBytes))
        {
            _purgedBytes = 0;
            _compactingCheckpoints = 2;
        }
    }

    /// <summary>S5: a full disk gets too few new bytes for the usual checkpoints, and cannot spare half-empty segments.</summary>
    private void ReclaimIfScarce()
    {
        if (ScarceBytes is not { } free || _clock.Elapsed < _scarceLookAt)
        {
            return;
        }

        // A look visits every stream and page, so a large journal gets fewer.
        _scarceLookAt = _clock.Elapsed + (ClockStep * (1 + (Journal.Archive.Count / 256)));
        long gainMin = (Math.Min(_segmentBytes, free) / 8) + (4 * (Journal.CheckpointBytes + BlockHeader.Alignment));
        if (new Compaction(_store, Journal).ReclaimableBytes(free) > gainMin)
        {
            _compactingCheckpoints = 2;
        }
    }

    private void OnMended(DamagedPart part, Action apply)
    {
        _store.Damages.Remove(part);
        _mended.Enqueue((Journal.NextMark, Apply));

        void Apply()
        {
            apply();
            _store.Damages.OnMended(part);
        }
    }

    private Snapshot TakeSnapshot(WitnessRole role)
    {
        _clockRecorded = _clock.Elapsed;
        Snapshot snapshot = new(CheckpointRecords.Begin(new CheckpointHead(_committee.Cluster, _self.Value, _clockRecorded, _hasAll, _superseded)));
        foreach (StreamLog log in _store.Streams)
        {
            log.Page(_store.PageRows);
            snapshot.Add(WitnessRecordKind.Stream, StreamRecords.Stream(log, snapshot));
        }

        foreach (Candidate candidate in _store.Streams.SelectMany(log => log.Candidates()))
        {
            snapshot.Add(WitnessRecordKind.Placed, CheckpointRecords.Placed(candidate));
        }

        foreach (byte[] head in _store.Streams.SelectMany(log => log.Done, (log, position) => position.Encode(log.Header.Id)))
        {
            snapshot.Add(WitnessRecordKind.Done, head);
        }

        foreach (byte[] part in Directory())
        {
            snapshot.Add(WitnessRecordKind.Directory, part);
        }

        foreach (byte[] proof in _evidence)
        {
            snapshot.Add(WitnessRecordKind.Evidence, proof);
        }

        foreach (WitnessRecord record in role.Memory.Remembered())
        {
            (WitnessRecordKind kind, byte[] head) = HeadOf(record);
            snapshot.Add(kind, head);
        }

        return snapshot;
    }

    /// <summary>Records of the role alone, that are in checkpoints too.</summary>
    private static (WitnessRecordKind Kind, byte[] Head) HeadOf(WitnessRecord record) => record switch
    {
        RunRecord run => (WitnessRecordKind.Run, WitnessRecords.Run(run)),
        RetiredRecord retired => (WitnessRecordKind.Retired, WitnessRecords.Header(retired.Header)),
        IncarnationsRecord incarnations => (WitnessRecordKind.Incarnations, CheckpointRecords.Incarnations(incarnations)),
        PeerRootRecord root => (WitnessRecordKind.PeerRoot, root.Bundle.Encode()),
        LostMemoryRecord lost => (WitnessRecordKind.LostMemory, WitnessRecords.LostMemory(lost)),
        ReleaseRecord release => (WitnessRecordKind.Release, ReleaseRecords.HeadOf(release)),
        PurgeRecord purge => (WitnessRecordKind.Purge, Prerequisites.Encode(purge.Marks)),
        _ => CommitteeRecords.HeadOf(record) ?? throw new ArgumentException($"{record} is not a record that this version writes.", nameof(record)),
    };

    private void AppendClock()
    {
        _clockRecorded = _clock.Elapsed;
        Journal.Append((byte)WitnessRecordKind.Clock, CheckpointRecords.Number(_clockRecorded));
    }

    /// <summary>A floor is shown when its record is durable: what was deleted does not come back with a restart.</summary>
    private void ApplyDurableDeletions()
    {
        while (_deletions.TryPeek(out (ulong Mark, Deletion Deletion) next) && next.Mark <= Journal.DurableMark)
        {
            _deletions.Dequeue();
            next.Deletion.Log.DeleteBelow(next.Deletion.Floor, next.Deletion.First);
        }
    }

    /// <summary>A3: adds deletions to those that wait, and plans all if the barrier is open. Returns false if any are left.</summary>
    private bool TryPlan(List<Deletion> chosen)
    {
        PendingDeletions pending = _retention!.Pending;
        if (chosen.Count > 0)
        {
            pending.Add(chosen);
            Barrier?.Close();
        }

        if (!pending.IsEmpty && Barrier?.IsOpen != false)
        {
            pending.Take().ForEach(Plan);
        }

        return pending.IsEmpty;
    }

    private void Plan(Deletion deletion)
    {
        StreamLog log = deletion.Log;
        log.BodyBytes -= log.Index.BodyBytes(log.Planned.Floor, deletion.Floor);
        log.Planned = (deletion.Floor, deletion.First);
        _deletedBytes += deletion.Bytes;
        _deletions.Enqueue((Journal.NextMark, deletion));
        Journal.Append((byte)WitnessRecordKind.Floor, CheckpointRecords.Floor(log.Header.Id, deletion.Floor, deletion.First));
    }
}

/// <summary>The journal in a data directory is sound but another cluster's or another witness's. Signing on top of it would be a fault.</summary>
internal sealed class ForeignJournalException(string message) : BftException(message)
{
    /// <summary>The witness that the journal belongs to, if it is of the same cluster.</summary>
    internal int? Witness { get; init; }
}
