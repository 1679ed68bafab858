using Bft.Client;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Sim.Orders;

/// <summary>One seeded run of an ordered topic: real orderers and readers over modelled topics.</summary>
/// <remarks>
/// Faults come first. Then all batches must be ordered and read, although the faulty orderers go on and more batches come.
/// At last the faulty orderers' records are deleted, a new reader must reach the end, and the order must fall silent.
/// </remarks>
internal sealed class OrdersRun
{
    private const int TickMs = 50;
    private const int FaultMsMax = 10_000;

    /// <summary>Each leader may fail once, with the longest timeout, and so may each of two charters.</summary>
    private const long HealingMsMax = 400_000;

    private const long SilenceMs = 120_000;

    private readonly HashSet<PublicKey> _faulty = [];
    private readonly List<NamedSignatures> _keys = [];
    private readonly List<SimulatedOrderer> _orderers = [];
    private readonly List<SimulatedReader> _readers = [];
    private readonly SimulatedConsumer _consumer;
    private readonly StoredStream?[] _publishers = new StoredStream?[3];
    private readonly int _faultsPerMinute;
    private readonly int _batchesPerMinute;
    private readonly bool _deletes;
    private readonly bool _keepsUntilDone;
    private readonly bool _purges;
    private readonly bool _replaces;
    private readonly bool _restores;
    private readonly bool _endsInBlackout;
    private long _faultsEndMs = 40_000;

    public OrdersRun(ulong seed)
    {
        Random = new Random((int)(Hashes.Mix(seed) >> 33));
        Records = new OrderTopic(CutReader.TopicOf(Topic.Name));
        _faultsPerMinute = Random.GetItems([2, 6, 15, 30], 1)[0];
        _batchesPerMinute = Random.GetItems([20, 60, 300], 1)[0];
        _deletes = Random.Next(2) == 0;
        _purges = Random.Next(4) == 0;
        _replaces = Random.Next(3) == 0;
        _restores = seed % 5 == 0;
        _keepsUntilDone = seed % 3 == 0;
        _endsInBlackout = Random.Next(6) == 0;
        PauseMs = Random.Next(3) * 100;
        RefreshMs = Random.Next(2) == 0 ? null : 30_000;
        CheckpointRecords = Random.Next(2) == 0 ? 8 : 200;
        Wanted = NewCharter([]);
        Chain = new CharterChain(OrderGenesis.Sign(default, Topic.Name, Wanted, new NamedSignatures(255)), NamedSignatures.Scheme);
        Ledger = new OrderLedger(this);
        _consumer = new SimulatedConsumer(this);
    }

    public Random Random { get; }

    public OrderTopic Topic { get; } = new(new Topic("bids"));

    public OrderTopic Records { get; }

    public CharterChain Chain { get; }

    public OrderLedger Ledger { get; }

    public Charter Wanted { get; private set; }

    public long PauseMs { get; }

    public long? RefreshMs { get; }

    public int CheckpointRecords { get; }

    public long NowMs { get; private set; }

    public long Crashes { get; set; }

    public long Restores { get; private set; }

    public bool HasFaults => NowMs < _faultsEndMs;

    /// <summary>Whether the faults have ended early, at a moment when only a lock that is freed or repeated lets the order go on.</summary>
    public bool HasSplitLocks { get; private set; }

    public bool IsAnyBehind => Correct.Any(one => one.Orderer?.Frontier.Height < one.Orderer?.Cuts.Height);

    public bool AreLiarsQuiet { get; private set; }

    /// <summary>Whether a correct orderer's record was ever deleted.</summary>
    public bool HasLostRecords { get; private set; }

    public static PublicKey Censored => PublisherKey(0);

    public IEnumerable<PublicKey> AllKeys => _keys.Select(key => key.PublicKey).Concat(Enumerable.Range(0, _publishers.Length).Select(PublisherKey));

    private IEnumerable<SimulatedOrderer> Correct => _orderers.Where(orderer => orderer is not FaultyOrderer);

    private bool IsReplacing => !Ledger.Charter.Orderers.SequenceEqual(Wanted.Orderers);

    public bool IsFaulty(PublicKey key) => _faulty.Contains(key);

    public SimulatedOrderer RandomCorrect() => Random.GetItems([.. Correct], 1)[0];

    public bool IsCrashDue() => HasFaults && Random.Next(600) < _faultsPerMinute;

    public long FaultEnd() => Math.Min(_faultsEndMs, NowMs + Random.Next(Random.Next(2) == 0 ? 1000 : FaultMsMax));

    public OrdersRun Run()
    {
        // A reader's tasks must continue on this thread.
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            RunPhases();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Ledger.Fail("exception", $"An orderer threw an exception: {error}");
        }

        SynchronizationContext.SetSynchronizationContext(context);
        return this;
    }

    private static PublicKey PublisherKey(int number) => new NamedSignatures(200 + number).PublicKey;

    private bool IsDue(int perMinute) => Random.Next(60_000 / TickMs) < perMinute;

    private void RunPhases()
    {
        for (int reader = 0; reader < 2; reader++)
        {
            _readers.Add(new SimulatedReader(this));
            _readers[^1].Start(0, untilEnd: false);
        }

        _consumer.Start(untilEnd: false);
        Await("the faults' end", () => !HasFaults, batchesPerMinute: _batchesPerMinute);
        if (_endsInBlackout)
        {
            Blackout();
        }

        Publish(0);
        (StoredStream Stream, int End)[] due = [.. Topic.Streams.Select(stream => (stream, stream.Batches.Count))];
        Await("the order of the batches", () => due.All(one => Ledger.IsOrdered(one.Stream, one.End)) && !IsReplacing, batchesPerMinute: 300);
        for (int publisher = 0; publisher < _publishers.Length; publisher++)
        {
            Publish(publisher);
        }

        Await("the order of the last batches", () => Topic.Streams.All(stream => Ledger.IsOrdered(stream, stream.Batches.Count))
            && Correct.All(one => one.Orderer is { WaitingSinceMs: null } orderer && orderer.Cuts.Height == Ledger.Cuts));
        AreLiarsQuiet = true;
        foreach (StoredStream stream in Records.Streams.Where(stream => IsFaulty(stream.Header.Publisher)))
        {
            Records.Delete(stream, stream.Batches.Count);
        }

        long settledMs = Math.Max(NowMs, _faultsEndMs + FaultMsMax) + 3000;
        Await("a pause", () => NowMs > settledMs);
        _readers.Add(new SimulatedReader(this));
        _readers[^1].Start(Random.Next(2) * Random.NextInt64(Ledger.End + 1), untilEnd: true);
        Await("the readers", () => _readers.All(reader => reader.HasEnded || reader.Position >= Ledger.End) && _readers[^1].HasEnded);
        if (_consumer.HasEnded)
        {
            _consumer.Start(untilEnd: Random.Next(2) == 0);
        }

        Await("the consumer", () => _consumer.HasAll);
        RequireSilence();
    }

    private void Await(string what, Func<bool> isDone, int batchesPerMinute = 0)
    {
        for (long untilMs = NowMs + HealingMsMax; Ledger.Violation is null && !isDone(); NowMs += TickMs)
        {
            if (NowMs > untilMs)
            {
                Ledger.Fail("progress", $"The run has waited in vain for {what}. {Describe()}");
            }

            if (IsDue(batchesPerMinute))
            {
                Publish(Random.Next(_publishers.Length));
            }

            Step();
        }
    }

    /// <summary>No orderer reads another's records for some seconds, and then all records are deleted.</summary>
    private void Blackout()
    {
        long endMs = NowMs + Random.Next(1000, 8000);
        foreach (SimulatedOrderer orderer in _orderers)
        {
            _keys.ForEach(key => orderer.Line.Deafen(key.PublicKey, endMs));
        }

        Await("the blackout's end", () => NowMs >= endMs, batchesPerMinute: 60);
        HasLostRecords = true;
        Records.Streams.ForEach(stream => Records.Delete(stream, stream.Batches.Count));
    }

    private string Describe() =>
        $"The order has {Ledger.Cuts} cuts, {Ledger.End} positions and {Ledger.Replacements} replacements. The readers are at "
        + $"{string.Join(", ", _readers.Select(reader => reader.Position))}. " + string.Join(' ', _orderers.Select(one =>
            $"The {(one is FaultyOrderer ? "faulty " : "")}{one.Key} has the index {Ledger.Charter.IndexOf(one.Key.PublicKey)}, "
            + $"the term {one.Orderer?.Term}, {one.Orderer?.Frontier.Height} of {one.Orderer?.Cuts.Height} cuts, "
            + $"and has waited since {one.Orderer?.WaitingSinceMs}."));

    private void RequireSilence()
    {
        long before = Correct.Sum(orderer => orderer.Written);
        for (long untilMs = NowMs + SilenceMs; NowMs < untilMs && Ledger.Violation is null; NowMs += 1000)
        {
            Step();
        }

        long written = Correct.Sum(orderer => orderer.Written) - before;
        if (written > Correct.Count() * ((SilenceMs / RefreshMs) + 1 ?? 0))
        {
            Ledger.Fail("idle-silence", $"The orderers of an idle topic have written {written} records. {Describe()}");
        }
    }

    private void Step()
    {
        if (HasFaults)
        {
            Strike();
        }

        if (IsReplacing && IsDue(20))
        {
            Approve();
        }

        foreach (SimulatedOrderer orderer in _orderers)
        {
            orderer.Step();
        }

        Ledger.ScanRecords();
        foreach (SimulatedReader reader in _readers)
        {
            reader.Step();
        }

        _consumer.Step();
    }

    private void Publish(int publisher)
    {
        StoredStream? stream = _publishers[publisher];
        if (stream is null || Topic.IsPurged(stream) || Topic.IsClosed(stream) || (HasFaults && Random.Next(12) == 0))
        {
            if (stream is not null && !Topic.IsPurged(stream) && !Topic.IsClosed(stream))
            {
                Topic.Add(stream, new StoredBatch(NowMs, [])); // The link follows its target closely.
            }

            stream = _publishers[publisher] = Topic.NewStream(PublisherKey(publisher), stream);
        }

        Topic.Add(stream, new StoredBatch(NowMs, []));
    }

    private void Strike()
    {
        foreach (SimulatedOrderer orderer in _orderers.Where(_ => IsDue(_faultsPerMinute)))
        {
            orderer.Fail();
        }

        foreach (SimulatedReader reader in _readers.Where(_ => IsDue(_faultsPerMinute)))
        {
            long?[] starts = [reader.Position, reader.Position, Random.NextInt64(Ledger.End + 3), null];
            if (Random.Next(2) == 0)
            {
                reader.Start(Random.GetItems(starts, 1)[0], untilEnd: Random.Next(3) == 0);
            }
            else
            {
                reader.Line.Fail();
            }
        }

        if (IsDue(_faultsPerMinute))
        {
            StrikeConsumer();
        }

        if (_deletes && IsDue(20))
        {
            Delete(Random.Next(2) == 0 ? Topic : Records);
        }

        if (_purges && IsDue(3))
        {
            HasLostRecords = true;
            Records.Purge();
            Topic.Purge();
        }

        if (_restores && IsDue(6))
        {
            Restore();
        }
        else if (_restores && Ledger.HasLoneLock && Random.Next(40) == 0)
        {
            Restore();
            HasSplitLocks = true;
            _faultsEndMs = NowMs;
        }

        if (Ledger.HasSplitLocks)
        {
            HasSplitLocks = true;
            _faultsEndMs = NowMs;
        }

        if (_replaces && _keys.Count < 10 && IsDue(4))
        {
            Wanted = NewCharter(Ledger.Charter.Orderers);
        }
    }

    private void StrikeConsumer()
    {
        if (Random.Next(3) == 0)
        {
            _consumer.Line.Fail();
            return;
        }

        if (Random.Next(2) == 0)
        {
            _consumer.ReadWithoutOrder();
        }

        _consumer.Start(untilEnd: Random.Next(3) == 0);
    }

    /// <summary>B2: the orderers keep their disks, and all clients start again.</summary>
    private void Restore()
    {
        HasLostRecords = true;
        Restores++;
        long sinceMs = NowMs - Random.Next(5000);
        Topic.Restore(Random, sinceMs);
        Records.Restore(Random, sinceMs);
        foreach (SimulatedOrderer orderer in _orderers)
        {
            orderer.Crash();
        }

        foreach (SimulatedReader reader in _readers)
        {
            reader.Start(Random.Next(2) * reader.Position, untilEnd: false);
        }

        _consumer.Start(untilEnd: false);
    }

    /// <summary>Retention deletes the old batches of all streams, or any prefix of some.</summary>
    private void Delete(OrderTopic topic)
    {
        HasLostRecords |= topic == Records;
        long beforeMs = NowMs - Random.Next(Random.Next(2) == 0 ? 300 : 10_000);
        if (_keepsUntilDone)
        {
            // U3: the witnesses keep the consumer's messages, and the records since the oldest of them.
            beforeMs = Topic.Streams.Where(stream => !Topic.IsPurged(stream))
                .SelectMany(stream => stream.Batches.Skip((int)_consumer.Saved.PositionOf(stream.Header.Id).Next.Value).Take(1))
                .Select(batch => batch.CertifiedMs).Append(beforeMs).Min();
        }

        bool isOfAll = Random.Next(2) == 0;
        foreach (StoredStream stream in topic.Streams.Where(_ => isOfAll || Random.Next(3) == 0))
        {
            topic.Delete(stream, stream.Batches.Count(batch => batch.CertifiedMs < beforeMs));
        }
    }

    /// <summary>An operator approves the wanted charter with the command, which has a stream of its own.</summary>
    private void Approve()
    {
        SimulatedOrderer[] members = [.. Correct.Where(one => one.Orderer?.Cuts.Chain.Charter.IndexOf(one.Key.PublicKey) >= 0)];
        if (members is [] || Random.GetItems(members, 1)[0] is not { Orderer.Cuts.Chain: var chain, Key: var key }
            || chain.ApprovalOf(Wanted) is not { } vote)
        {
            return;
        }

        OrderRecord record = new(Chain.Genesis.Id) { Replacements = chain.Replacements, Approvals = chain.Sign(vote, key) };
        Ledger.OnSigned(key, record);
        Records.Add(Records.NewStream(key.PublicKey, null), new StoredBatch(NowMs, [record.Encode()]));
    }

    /// <summary>Keeps some of the present keys, and adds new ones. As many as the size allows are faulty, or none.</summary>
    private Charter NewCharter(IReadOnlyList<PublicKey> present)
    {
        int size = Random.GetItems([4, 4, 4, 4, 4, 4, 7, 5, 3, 1], 1)[0];
        int faulty = Random.Next(8) == 0 ? 0 : (size - 1) / 3;
        PublicKey[] kept = [.. present.Where(_ => Random.Next(4) > 0).Take(Random.Next(4) == 0 ? 0 : size)];
        List<PublicKey> keys = [.. kept.Where(IsFaulty).Take(faulty)];
        while (keys.Count < faulty)
        {
            keys.Add(NewKey(isFaulty: true));
        }

        keys.AddRange(kept.Where(key => !IsFaulty(key)).Take(size - faulty));
        while (keys.Count < size)
        {
            keys.Add(NewKey(isFaulty: false));
        }

        PublicKey[] shuffled = [.. keys];
        Random.Shuffle(shuffled);
        return new Charter(Math.Max(NowMs, Wanted?.Serial ?? 0) + 1, shuffled);
    }

    private PublicKey NewKey(bool isFaulty)
    {
        NamedSignatures key = new(_keys.Count + 1);
        _keys.Add(key);
        if (!isFaulty)
        {
            _orderers.Add(new SimulatedOrderer(this, key));
            return key.PublicKey;
        }

        _faulty.Add(key.PublicKey);

        // One vice often hides another, so many keys have only one.
        Vices shared = (Vices)(Random.Next(2) == 0 ? 1 << Random.Next(8) : Random.Next(256) & Random.Next(256));
        _orderers.Add(new FaultyOrderer(this, key, shared));
        _orderers.Add(new FaultyOrderer(this, key, shared | (Vices)(Random.Next(256) & Random.Next(256) & Random.Next(256))));
        return key.PublicKey;
    }
}
