using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>
/// D6: reads the stored batches of the directory, records what they say, and puts it into force. It runs on the core's
/// thread, and has no clock or thread of its own.
/// </summary>
internal sealed class DirectoryKeeper : IDirectoryView
{
    /// <summary>
    /// X1: how far a purge's counter may be ahead of the clock. That is C3's day, and an hour for clocks that differ.
    /// </summary>
    public const ulong PurgeAheadMaxMs = Incarnation.AheadMax + 3_600_000;

    /// <summary>
    /// Reading and evaluating take about a fifth of the core at most. The unit is the time of one verification.
    /// </summary>
    public const int UsualWorkPerTick = 64;

    private const int RecordsPerWork = 128;

    /// <summary>A1, D2: the unread changes of the keys that are no admins, whose changes only promise and close.</summary>
    private const string Nobody = "";

    private readonly DirectoryState _state;
    private readonly KeptRetentions _keptRetentions = new();
    private readonly Consents _consents;
    private readonly PurgeOrders _orders;
    private readonly BatchStore _store;
    private readonly WitnessJournal _journal;
    private readonly Func<ClusterFile> _cluster;
    private readonly Action<ClusterDirectory> _apply;
    private readonly ILogger _log;
    private readonly Dictionary<string, UnreadChanges> _unread = new(StringComparer.Ordinal); // by organisation
    private readonly Dictionary<StreamId, DirectoryStream> _streams = []; // bound: the topic's streams
    private readonly HashSet<StreamId> _foreignStreams = []; // the same
    private readonly Dictionary<Topic, ulong> _purges = []; // bound: the directory's records
    private volatile Dictionary<PublicKey, long> _bytes = [];
    private FormerRetentions? _formerRetentions;
    private long _ignored;
    private long _tick;
    private long _nowMs;

    /// <param name="journal">Has the records that were read in earlier runs.</param>
    /// <param name="store">Has the batches.</param>
    /// <param name="scheme">Verifies signatures.</param>
    /// <param name="cluster">Returns the witness's present settings.</param>
    /// <param name="apply">Makes a directory part of those settings.</param>
    /// <param name="log">The witness's log.</param>
    public DirectoryKeeper(
        WitnessJournal journal, BatchStore store, ISignatureScheme scheme, Func<ClusterFile> cluster,
        Action<ClusterDirectory> apply, ILogger log)
    {
        _journal = journal;
        _store = store;
        _cluster = cluster;
        _apply = apply;
        _log = log;
        _consents = new Consents(cluster, store);
        Checks = new DirectoryChecks(this, _consents, store, cluster);
        _orders = new PurgeOrders(store, scheme);
        _state = new DirectoryState(cluster().Committee.Cluster, cluster().Limits, scheme);
        foreach (byte[] saved in journal.Directory())
        {
            Restore(AdminPart.Parse(saved)
                ?? throw new ForeignJournalException("The journal has a record of the directory that this version cannot read."));
        }

        journal.Directory = () => _state.Save().Concat(Notes().Select(part => part.Encode()));
        journal.Rules = cluster;
    }

    public DirectoryChecks Checks { get; }

    public RetentionPolicies? Retention { get; init; }

    public IndexShares? Index { get; init; }

    public DirectoryMemory Memory { get; init; } = new(long.MaxValue);

    public int WorkPerTick { get; set; } = UsualWorkPerTick;

    public ClusterDirectory Applied => _cluster().Directory;

    /// <summary>A1, D2: the promises and void records of former admins have an effect too.</summary>
    public IEnumerable<Slot> Tips => _state.Promises.Tips.Concat(AdminTips).Concat(_state.Void.Tips);

    /// <summary>D2: peers of 0.4.0 do not name the changes of former admins, so a witness checks that it has read its own.</summary>
    public bool HasReadVoid => _unread[Nobody].IsEmpty;

    public IEnumerable<Slot> AdminTips => _state.Tips;

    public int Organisations => _state.Ownership.Organisations.Count;

    public Func<Topic, string?>? OwnerOf { get; private set; }

    /// <summary>The records of admins and the streams of other keys that count for nothing. Any thread may read it.</summary>
    public long Ignored => Volatile.Read(ref _ignored);

    public IEnumerable<LimitUse> UsedLimits => _bytes.OrderByDescending(admin => admin.Value).Take(1)
        .Select(admin => new LimitUse(
            GrowingLimit.DirectoryBytes, int.CreateSaturating(admin.Value), (int)AdminRecords.BytesMax, admin.Key))
        .Concat(_state.Ownership.Organisations.Select(one => Memory.UseOf(one, _state.Ownership))
            .OrderByDescending(use => (double)use.Used / use.Max).Take(1))
        .Concat(_store.StoredIn(ClusterDirectory.Topic).CountBy(log => log.Header.Publisher)
            .Where(admin => _state.Ownership.Admins.ContainsKey(admin.Key)).OrderByDescending(admin => admin.Value).Take(1)
            .Select(admin => new LimitUse(GrowingLimit.DirectoryStreams, admin.Value, DirectoryChecks.AdminStreamsMax, admin.Key)))
        .Concat(Index?.Use ?? []);

    /// <summary>The counter of an incarnation that begins now. Any thread may read it.</summary>
    public ulong CounterNow => _cluster().Committee.CounterAt(Volatile.Read(ref _nowMs));

    /// <summary>D7: returns how much an admin key has published. Any thread may call it.</summary>
    public long BytesOf(PublicKey admin) => _bytes.GetValueOrDefault(admin);

    /// <summary>B4: tells whether its owner's share (D8), or a retention that waits (B8) or has ended, may delete in a topic.</summary>
    public bool MayDelete(Topic topic) =>
        (Applied.OwnerOf(topic)?.RetainBytes is not null && !_consents.IsPromised(topic.Name))
        || Retention?.HasWaitingRetention(_cluster(), topic) == true
        || _formerRetentions?.Includes(topic) == true;

    public bool HasApplied(Slot slot) =>
        _store.IsStored(slot) && (_streams.GetValueOrDefault(slot.Stream) is not { } stream || slot.Sequence < stream.AppliedEnd);

    public bool Refuses(StreamHeader header) =>
#if PLANTED
        !Planted.Is("removed-client-acked") &&
#endif
        Organisations > 0 && (!_cluster().MayPublish(header.Topic, header.Publisher) || _cluster().Directory.IsClosed(header));

    public string? OrganisationOf(PublicKey key) =>
        (_cluster().Directory.Ownership.OrdererOf(key)?.Name ?? _cluster().Directory.RegistrationOf(key)?.Name) is { } name
            ? DirectoryNames.OrganisationOf(name)
            : null;

    public bool HasNamed(string organisation, PublicKey key) =>
#if PLANTED
        Planted.Is("replaced-key-counts-for-nobody") ? OrganisationOf(key) == organisation :
#endif
        _cluster().Directory.HasNamed(organisation, key);

    /// <summary>D6, X1: the answer has this witness's consent, if it allows the purges or promises of the question.</summary>
    public DirectoryFrame Answer(DirectoryQuestion question, PublicKey asker, WitnessRole role)
    {
        ClusterFile cluster = _cluster();
        ulong CounterOf(Topic topic) =>
            cluster.Directory.ManagedBy(asker) is not { } own || cluster.Directory.OwnerOf(topic) != own ? 0
            : _store.StoredIn(topic).Select(log => log.Header.Incarnation.Counter).Append(CounterNow)
                .Append(_store.PurgedUpTo(topic) + 1).Append(cluster.Directory.ClosedUpTo(topic) + 1).Max();
        bool hasApplied = question.Tips.All(HasApplied);
#if PLANTED
        hasApplied |= Planted.Is("directory-confirmed-early");
#endif
        IEnumerable<ulong> safe = question.Purges.Where(one => one.Entry is TopicPromise)
            .Select(one => _consents.FirstSafeCounter(one.Entry.Name, role));
        Signature? consent = _consents.Sign(question.Purges, asker, role, CounterNow);
        DirectoryAnswer answer = new(hasApplied, [.. question.Topics.Select(CounterOf), .. safe], cluster.Directory.Ownership);
        return new DirectoryFrame(cluster.Directory.Digest, (answer with { Consent = consent }).Encode());
    }

    /// <summary>Puts everything into force that is stored, before the witness serves anybody.</summary>
    public void Start(long nowMs)
    {
        Volatile.Write(ref _nowMs, nowMs);
        Retention?.Kept = _keptRetentions;
        Use(_cluster().Ownership);
        _formerRetentions = new FormerRetentions(Applied);
    }

    public void OnStored(StreamHeader header)
    {
        if (header.Topic != ClusterDirectory.Topic)
        {
            return;
        }

        Organisation? managed = _state.Ownership.ManagedBy(header.Publisher);
#if PLANTED
        managed ??= Planted.Is("directory-trusts-its-topic") ? _state.Ownership.Organisations.ElementAtOrDefault(0) : null;
#endif
        if (managed is null)
        {
            _foreignStreams.Add(header.Id);
            Count();
        }

        if (_store.TryFind(header.Id, out StreamLog? log))
        {
            DirectoryStream stream = _streams[header.Id] = _streams.GetValueOrDefault(header.Id)
                ?? new DirectoryStream(log, managed is null ? _state.Void.NextOf(header.Id) : _state.NextOf(header));
            _unread[managed?.Name ?? Nobody].Add(stream);
        }
    }

    public bool IsIdle => _purges.Count == 0 && _unread.Values.All(static unread => unread.IsEmpty && unread.Credit >= 0);

    public void OnTick(long nowMs)
    {
        Volatile.Write(ref _nowMs, nowMs);
        _tick++;
        if (!_cluster().Ownership.IsSame(_state.Ownership))
        {
            Use(_cluster().Ownership);
            return;
        }

        int busy = _unread.Values.Count(unread => !unread.IsEmpty || unread.Credit < 0);
        if (busy > 0 && WorkPerTick > 0)
        {
            TakeTurns(Math.Max(1, WorkPerTick / busy));
        }
    }

    /// <summary>
    /// X1: returns the purges to apply now. One that reaches too far waits, or it would close its topic until that day.
    /// </summary>
    public PurgeMark[] TakePurges(WitnessRole role)
    {
        PurgeMark[] due = _purges.Count == 0 ? []
            : [.. _purges.Where(purge => purge.Value <= CounterNow + (2 * PurgeAheadMaxMs))
                .Select(purge => new PurgeMark(purge.Key, purge.Value))];
        Array.ForEach(due, purge => _purges.Remove(purge.Topic));
        due = Organisations > 0 && _orders.OnTick(role) is [_, ..] made ? [.. due, .. made] : due;
        foreach (string owner in due.Select(purge => _state.Ownership.OwnerOf(purge.Topic.Name)?.Name)
            .OfType<string>().Distinct(StringComparer.Ordinal))
        {
            _unread[owner].Credit -= _store.StreamCount / RecordsPerWork;
        }

        return due;
    }

    private void Restore(AdminPart part)
    {
        switch (part.Format)
        {
            case AdminPart.KeptRetentionNote:
                _keptRetentions.Restore(RetentionNote.From(part));
                break;
            case AdminPart.ConsentNote:
                _consents.Note = ConsentNote.From(part);
                break;
            default:
                _state.Add(part);
                break;
        }
    }

    /// <summary>Returns the witness's own notes, for a checkpoint.</summary>
    private IEnumerable<AdminPart> Notes()
    {
        foreach (RetentionNote note in _keptRetentions.Save())
        {
            yield return note.ToPart();
        }

        if (_consents.Note is { } consents)
        {
            yield return consents.ToPart();
        }
    }

    private void Record(IEnumerable<AdminPart> notes)
    {
        foreach (AdminPart note in notes)
        {
            _journal.AppendDirectory(note.Encode());
        }
    }

    /// <summary>
    /// Reads without a pause, because half of an admin's history would bring back what the other half has removed.
    /// </summary>
    private void Use(Ownership ownership)
    {
        Record(_state.Use(ownership));
        OwnerOf = Organisations > 1 ? topic => ownership.OwnerOf(topic.Name)?.Name : null;
        _streams.Clear();
        _unread.Clear();
        Memory.EndReservations();
        _purges.Clear();
        _foreignStreams.Clear();
        _unread[Nobody] = new UnreadChanges();
        foreach (Organisation one in ownership.Organisations)
        {
            _unread[one.Name] = new UnreadChanges();
            Memory.SetUsed(one.Name, _state.MemoryOf(one.Name));
        }

        foreach (StreamLog log in _store.StoredIn(ClusterDirectory.Topic))
        {
            OnStored(log.Header);
        }

        foreach (UnreadChanges unread in _unread.Values)
        {
            Read(unread, long.MaxValue);
        }

        Evaluate();
        if (_foreignStreams.Count > 0)
        {
            _log.DirectoryStrangers(_foreignStreams.Count);
        }

        DirectoryEntry[] closed = [.. ownership.Organisations.SelectMany(one => Applied.ClosedIn(one.Name))];
        if (closed.Length > 0)
        {
            _log.EntriesClosed(closed.Length, PlainText.Escape(string.Join(", ", closed.Take(10).Select(entry => entry.Name))));
        }

        if (_keptRetentions.Topics.Any())
        {
            _log.RetentionHeld(_keptRetentions.Topics.Count(), string.Join(", ", _keptRetentions.Topics.Order().Take(10)));
        }
    }

    /// <summary>Each organisation pays for its own changes with a pause, so that it cannot hold up another's.</summary>
    private void TakeTurns(int workOfEach)
    {
        bool hasRead = false;
        foreach ((string organisation, UnreadChanges unread) in _unread)
        {
            unread.Credit = Math.Min(unread.Credit + workOfEach, workOfEach);
#if PLANTED
            if (Planted.Is("directory-holds-up-removal") && _unread.Values.Any(other => other.Credit < 0))
            {
                continue;
            }
#endif
            if (unread is { IsEmpty: false, Credit: > 0 })
            {
                // An evaluation costs the same however much is new, so a large organisation reads more for each.
                int evaluation = _state.SizeOf(organisation) / RecordsPerWork;
                unread.Credit -= evaluation + Read(unread, Math.Max(unread.Credit, evaluation));
                hasRead = true;
            }
        }

        if (hasRead)
        {
            Evaluate();
            Record(_keptRetentions.OnChanged(_cluster()).Select(note => note.ToPart()));
        }
    }

    /// <summary>Reads changes until it has done so much work, and returns the work that it has done.</summary>
    private long Read(UnreadChanges unread, long workMax)
    {
        long work = 0;
        while (work < workMax && unread.TryRead(_tick) is var (statement, body))
        {
            work += Take(statement, body);
        }

        return work;
    }

    /// <summary>Records a change, and returns the work that it has caused.</summary>
    private int Take(BatchStatement statement, byte[] body)
    {
        List<DirectoryEvent> events = _state.Read(statement, body, _cluster().Committee, out List<AdminPart> saved);
        Record(saved);
        int consents = events.Exists(one => one.Entry?.NeedsConsent == true) ? _cluster().Committee.Size.Quorum : 0;
        int work = 1 + events.Count(one => one.Entry is DirectoryClient or RetiredKey) + consents;
        if (_foreignStreams.Contains(statement.Header.Id))
        {
            return work + (body.Length / DirectoryChange.RecordBytesMax);
        }

        if (_state.Ownership.ManagedBy(statement.Header.Publisher) is { } owner)
        {
            Memory.SetUsed(owner.Name, _state.MemoryOf(owner.Name), statement.Reference.Slot);
        }

        string admin = _state.Ownership.Admins.GetValueOrDefault(statement.Header.Publisher)?.Name ?? "";
        if (events.FindAll(one => one.Problem is not null) is [var bad, ..] ignored)
        {
            _log.DirectoryRecordsIgnored(ignored.Count, admin, bad.Problem!);
        }

        if (events.FindAll(one => one.Problem is null) is [.., var last] valid && last.Entry!.Describe() is var text)
        {
            _log.DirectoryChanged(admin, valid.Count, text);
            foreach (DirectoryEvent one in valid)
            {
                _formerRetentions?.OnRead(one.Entry!);
            }
        }

        return work;
    }

    private void Evaluate()
    {
        if (_state.HasChanged)
        {
            (ClusterDirectory before, ClusterDirectory now) = (_cluster().Directory, _state.Evaluate());
            _apply(now);
            IEnumerable<DirectoryRecord> purges =
                now.Organisations.Where(one => now.EntriesOf(one.Name) != before.EntriesOf(one.Name))
                .SelectMany(one => now.EntriesOf(one.Name)!.Records.Values).Select(signed => signed.Record)
                .Where(record => record.Entry is TopicPurge);
            foreach (DirectoryRecord purge in purges.Where(
                purge => purge.Version > _store.PurgedUpTo(new Topic(purge.Entry.Name))))
            {
                _purges[new Topic(purge.Entry.Name)] = purge.Version;
            }

            _bytes = now.Ownership.Admins.Keys.ToDictionary(admin => admin, _state.BytesOf);
            Count();
        }

        foreach (DirectoryStream stream in _streams.Values)
        {
            stream.OnApplied();
        }
    }

    private void Count() => Volatile.Write(ref _ignored, _state.Ignored + _foreignStreams.Count);
}
