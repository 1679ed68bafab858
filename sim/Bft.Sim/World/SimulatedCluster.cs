using System.Buffers.Binary;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Sim;

/// <summary>A cluster with its publishers, receivers, network and faults, on one clock.</summary>
internal sealed partial class SimulatedCluster : RunFacts
{
    private const long Millisecond = 1_000_000;
    private const int SeatsEntity = 61;
    private const int OutsiderNumber = 1_000;
    private const int SettleMilliseconds = 250; // how often it is asked whether all that is due has happened

    private static readonly List<Checker> NoChecks = [];

    private readonly IdealSignatures _ideal = new();
    private readonly RecordedSignatures _recorded = new();
    private readonly List<ISigner> _signers = [];
    private readonly Dictionary<PublicKey, int> _byKey = [];
    private readonly SortedDictionary<string, long> _excuses = new(StringComparer.Ordinal);
    private readonly SortedSet<int> _faulty = [];
    private readonly SortedSet<int> _outside = [];
    private readonly List<Party> _parties = [];
    private readonly List<string> _names = [];
    private readonly SortedDictionary<int, TwinWitness> _secondHalves = [];
    private readonly List<Topic> _topics = [];

    public SimulatedCluster(Simulation simulation, RunPlan plan)
    {
        Simulation = simulation;
        Plan = plan;
        Scheme = plan.RealSignatures ? Ed25519.Instance : _ideal;

        // Real clients share one memory of verified signatures. It costs a hash each time, and matters for forgeries only.
        ClientScheme = plan.ForgeryPpm > 0 ? new RememberedSignatures(Scheme, capacity: 64) : Scheme;
        int conspirator = plan.AllWitnesses + plan.Publishers + plan.Receivers;
        int usual = conspirator + plan.ByzantinePublishers + plan.ByzantineReceivers;
        int extras = (plan.TrespassPpm > 0 ? 3 : 0) + (plan.FloodPpm > 0 ? 2 : 0) + (plan.ForgeryPpm > 0 ? 1 : 0)
            + (plan.IsCombined ? CombinedWorld.ClientsOf(plan) : plan.AuditEveryMilliseconds > 0 ? 1 : 0);
        int[] ofDirectory = [.. Enumerable.Range(usual + extras, DirectoryWorld.PartiesOf(plan))];
        for (int i = 0; i < usual + extras + ofDirectory.Length + Math.Min(1, plan.Replicas); i++)
        {
            ISigner signer = NewSigner(i);
            _signers.Add(signer);
            _byKey.Add(signer.PublicKey, i);
        }

        Access = plan.TrespassPpm == 0 ? new AccessRules() : new AccessRules
        {
            Trespasser = usual,
            ReadOnly = usual + 1,
            WriteOnly = usual + 2,
            Revoked = plan.ByzantinePublishers > 0 ? (0, conspirator) : (-1, -1),
        };
        Files = ClusterSetup.FilesOf(plan, [.. _signers.Select(signer => signer.PublicKey)], Access, ofDirectory.Skip(1));
        Directory = plan.AdminCommands == 0 ? null : new DirectoryWorld(
            this, [.. ofDirectory.Select(party => _signers[party])], spare => NewSigner((2 * OutsiderNumber) + spare));
        NodeLimits = ClusterSetup.NodeLimitsOf(plan);
        Overheard = new Overheard(Committee.Cluster);
        SubscriptionOptions = SubscriptionOptions.Default with { QueueBytesMax = plan.QueueBytes, AllowGaps = !plan.StopsAtGaps };
        Network = new SimulatedNetwork(simulation, plan, new FrameText(Committee.Cluster)) { Route = RouteTo };
        Faults = new FaultDirector(this);
        for (int i = 0; i < plan.Topics; i++)
        {
            _topics.Add(new Topic($"topic-{i}"));
        }

        if (plan.StoreRotPpm > 0)
        {
            Checks.Add(new WholeLists());
        }

        // What one witness keeps longer than its peers cannot be repaired from them.
        if (plan.StoreRotPpm > 0 && plan.WitnessesKeepingAll == 0)
        {
            Checks.Add(new Readable(this));
        }

        // Damaged records are deleted without waiting for the peers.
        if (plan.HasRetention && plan.StoreRotPpm == 0)
        {
            Checks.Add(new OnlyCopies());
        }

        if (plan.Changes > 0)
        {
            Checks.Add(new InventoryShares());
            Checks.Add(new InventoryRuns());
        }

        if (plan.IsCombined)
        {
            Combined = new CombinedWorld(this);
            Checks.AddRange(Combined.Checks);
        }
        else if (Directory is not null)
        {
            Checks.Add(new Commands());
            Checks.Add(new ExportTrials(this));
        }

        if (plan.HasHostileOrganisation)
        {
            Checks.Add(new DirectoryShares());
        }

        if (plan.TrespassPpm > 0)
        {
            Checks.Add(new StaysRefused());
        }

        if (plan.LocalBytes > 0)
        {
            Checks.Add(new SegmentPlaces(this));
        }

        Conspiracy = new Conspiracy(this);
        Sides = new Sides(this);
        int firstSeat = simulation.Choices.Next(ChoiceStream.Plan, SeatsEntity).Below(plan.Witnesses);
        IEnumerable<int> seats = Enumerable.Range(firstSeat, plan.Byzantine.Count).Select(seat => seat % plan.Witnesses);
        Schedule = new CommitteeSchedule(plan, simulation.Choices, [.. _signers.Take(plan.AllWitnesses)], seats, NewKeyOf);
        Operators = new Operators(this);
        for (int i = 0; i < plan.AllWitnesses; i++)
        {
            int seat = Schedule.Byzantine.ToList().IndexOf(i);
            Add(seat >= 0 ? NewAdversary(plan.Byzantine[seat % plan.Byzantine.Count], i) : new WitnessParty(this, i, $"W{i}", new WitnessIndex(i)), isByzantine: seat >= 0);
        }

        for (int i = 0; i < plan.Publishers; i++)
        {
            int share = (plan.Broadcasts / plan.Publishers) + (i < plan.Broadcasts % plan.Publishers ? 1 : 0);
            Add(new PublisherParty(this, _parties.Count, $"P{i}", _topics[i % plan.Topics], share), isByzantine: false);
        }

        for (int i = 0; i < plan.Receivers; i++)
        {
            Add(new ReceiverParty(this, _parties.Count, $"R{i}", _topics[i % plan.Topics]), isByzantine: false);
        }

        for (int i = 0; i < plan.ByzantinePublishers; i++)
        {
            Add(new ConspiringPublisher(this, _parties.Count, $"X{i}"), isByzantine: true);
        }

        for (int i = 0; i < plan.ByzantineReceivers; i++)
        {
            Add(new HostileReceiver(this, _parties.Count, $"Y{i}"), isByzantine: true);
        }

        AddExtras();

        // Last, so that no other party's index depends on them.
        foreach (TwinWitness twin in _parties.OfType<TwinWitness>().ToArray())
        {
            TwinWitness second = new(this, _parties.Count, twin.Name[..^1] + "b", twin.Index) { Half = 1, Identity = twin.Index.Value };
            _secondHalves.Add(twin.Index.Value, second);
            Add(second, isByzantine: true);
        }

        WitnessKeys = [.. _signers.Take(plan.Witnesses).Select(signer => signer.PublicKey)];
    }

    public Simulation Simulation { get; }

    public override RunPlan Plan { get; }

    public ISignatureScheme Scheme { get; }

    public ISignatureScheme ClientScheme { get; }

    /// <summary>Each witness's cluster.yaml. They differ in their policies at most.</summary>
    public IReadOnlyList<ClusterFile> Files { get; }

    public Committee Committee => Files[0].Committee;

    public NodeLimits NodeLimits { get; }

    public SubscriptionOptions SubscriptionOptions { get; }

    public override AccessRules Access { get; }

    /// <summary>Filled only in runs that have a party which uses it.</summary>
    public Overheard Overheard { get; }

    public ForgersKeys ForgersKeys => field?.Committee == Operators.Newest ? field : field = new ForgersKeys(
        Operators.Newest,
        MembersOf(Operators.Newest.Epoch.Value)!.Quorum,
        [.. _signers.Where((_, party) => _parties[party] is { IsByzantine: true } and not DirectoryParty)],
        NewSigner(OutsiderNumber),
        [.. _signers.Select(signer => signer.PublicKey)]);

    public SimulatedNetwork Network { get; }

    public FaultDirector Faults { get; }

    public List<Checker> Checks { get; } = [];

    /// <summary>Those that hear what a party did of its own: none for a Byzantine one, whose claims mean nothing.</summary>
    public List<Checker> ChecksOf(Party party) => party.IsByzantine ? NoChecks : Checks;

    /// <summary>What Byzantine parties know together.</summary>
    public Conspiracy Conspiracy { get; }

    /// <summary>Which half of a twin, and which value of an equivocator, a party is shown.</summary>
    public Sides Sides { get; }

    public IReadOnlyList<Party> All => _parties;

    public IReadOnlyList<Topic> Topics => _topics;

    public IEnumerable<WitnessParty> Witnesses => _parties.OfType<WitnessParty>();

    public IEnumerable<PublisherParty> Publishers => _parties.OfType<PublisherParty>();

    public IReadOnlyDictionary<string, long> Excuses => _excuses;

    /// <summary>The first finding; the run ends there.</summary>
    public Violation? Violation { get; private set; }

    public bool IsHealed { get; private set; }

    /// <summary>A checker is reading what witnesses store, so their object stores do not fail.</summary>
    public bool IsChecking { get; private set; }

    public override ClusterId Cluster => Committee.Cluster;

    public override IReadOnlyList<PublicKey> WitnessKeys { get; }

    public override ISignatureScheme Signatures => Plan.RealSignatures ? _recorded : _ideal;

    public override IReadOnlyList<string> Parties => _names;

    public override long Now => Simulation.Now;

    public override bool IsBeyondModel => Plan.Byzantine.Count > Plan.FaultyMax;

    public override bool IsWitness(int party) => _parties[party] is WitnessParty;

    public override bool IsPublisher(int party) => _parties[party] is PublisherParty;

    public override bool IsReceiver(int party) => _parties[party] is ReceiverParty;

    public override bool IsCorrect(int party) => !_faulty.Contains(party);

    public override bool IsInCore(int party) => IsReliable(party) && !_parties[party].IsGone
        && (!IsWitness(party) || Schedule.Committees[^1].Contains(party));

    public override int PartyOf(PublicKey key) => _byKey.GetValueOrDefault(key, -1);

    public override int IdentityOf(int party) => _parties[party].Identity;

    public override bool HasNoJournal(int party) => _parties[party] is ReplicaParty;

    public override Topic TopicOf(int party) => _parties[party] switch
    {
        PublisherParty publisher => publisher.Topic,
        ReceiverParty receiver => receiver.Topic,
        _ => throw new ArgumentOutOfRangeException(nameof(party)),
    };

    public override BatchRef? StoredTip(int witness, StreamId stream) =>
        _parties[witness] is WitnessParty { IsUp: true } party && party.Store.TryFind(stream, out StreamLog? log) ? log.Tip : null;

    public override bool RemembersAck(int witness, BatchRef batch) =>
        _parties[witness] is not WitnessParty { IsUp: true } party
        || (party.Role.Find(batch.Stream) is { } stream && (stream.StoredEnd > batch.Sequence || stream.AckedAt(batch.Sequence)?.Reference == batch));

    public override bool KnowsMemoryLost(int witness) => _parties[witness] is not WitnessParty { IsUp: true } party || party.Role.LostMemory is not null;

    public override bool KnowsProven(int witness, StreamId stream) =>
        _parties[witness] is not WitnessParty { IsUp: true } party || party.Role.Find(stream) is not { IsPublisherProven: false };

    public override bool KnowsRetired(int witness, StreamHeader header) =>
        _parties[witness] is not WitnessParty { IsUp: true } party || (party.Role.IsRetired(header) && party.Role.Find(header.Id) is not { ListedIn: not null });

    public override WitnessContents? ContentsOf(int witness) =>
        _parties[witness] is WitnessParty { IsUp: true } party ? new WitnessContents(party.Role, party.Store) { IsDiskFull = party.IsDiskFull } : null;

    public override WitnessContents? ContentsAfterPowerCut(int witness)
    {
        WitnessParty party = (WitnessParty)_parties[witness];
        SimulatedDisk disk = party.Disk.Clone();
        disk.CapacityBytes = long.MaxValue; // Opening a journal writes to it, and the party's disk may be full.
        disk.Crash(UnflushedFate.Lost);
        WitnessContents contents = new(party.NewRole(), party.NewStore());
        party.Replay(disk, contents);
        return contents;
    }

    public override void Probe(string name, int party) => Simulation.Probe(name, party);

    public override void ReadStores(Action read)
    {
        using StoreWaiting waiting = StoreWaiting.Allow();
        IsChecking = true;
        read();
        IsChecking = false;
    }

    public override int Outstanding(int publisher) => _parties[publisher] is PublisherParty party ? party.Left + party.InFlight : 0;

    public ISigner SignerOf(WitnessIndex witness) => _signers[witness.Value];

    public ISigner SignerOf(Party client) => _signers[client.Identity];

    public PublicKey KeyOf(Party party) => _signers[party.Identity].PublicKey;

    public static int IndexOf(Party witness) => ((WitnessParty)witness).Index.Value;

    public JournalId JournalIdOf(Party party)
    {
        byte[] bytes = new byte[JournalId.Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, Simulation.Choices.Next(ChoiceStream.Disk, party.Id).Bits());
        return JournalId.FromRandom(bytes);
    }

    /// <summary>Runs to the end: chaos, healing, until all that is due has happened.</summary>
    public void Run()
    {
        foreach (Checker check in Checks)
        {
            check.Facts = this;
            check.Report = found => Violation ??= Note(found);
        }

        Network.Sent = (from, to, frame, bytes) =>
        {
            foreach (Checker check in Checks)
            {
                check.OnSent(from.Id, to.Id, frame, bytes);
            }

            if (Plan.ForgeryPpm > 0 || Plan.TrespassPpm > 0 || Directory is not null)
            {
                Overheard.OnSent(from, frame);
            }
        };
        foreach (Party party in _parties)
        {
            Lot lot = Simulation.Choices.Next(ChoiceStream.Plan, party.Id);
            party.ClockOffset = lot.Between(-Plan.ClockSkewMilliseconds, Plan.ClockSkewMilliseconds);
            Simulation.After(party.StartDelay + lot.Between(1, 5 * Millisecond), party.Start);
        }

        if (Plan.Changes > 0)
        {
            Network.Admits = new Handshakes(this).Admits;
            Operators.Begin();
            TakeOverFaults.Begin();
        }

        Simulation.RunUntil(Plan.ChaosMilliseconds * Millisecond, () => Violation is not null);
        if (Faults.IsPaused)
        {
            // Healing cuts some witnesses off, which must not happen while their snapshots are merged.
            Simulation.RunUntil(Simulation.Now + (HealMilliseconds * Millisecond), () => Violation is not null || !Faults.IsPaused);
        }

        if (Violation is null)
        {
            Heal();
            Settle();
            if (Violation is null)
            {
                // What comes too often or too late would come now; and what an adversary held back till now has its time too.
                Simulation.RunUntil(Simulation.Now + (Plan.QuietMilliseconds * Millisecond), () => Violation is not null);
                Settle();
            }
        }

        if (Violation is null)
        {
            ReadStores(() => Checks.ForEach(check => check.OnEnd()));
        }

        foreach (KeyValuePair<string, long> excuse in Checks.SelectMany(check => check.Excuses))
        {
            _excuses[excuse.Key] = _excuses.GetValueOrDefault(excuse.Key) + excuse.Value;
        }
    }

    /// <summary>From now on this party is not correct: it is Byzantine, or its disk lost what was durable.</summary>
    public void MarkFaulty(Party party) => _faulty.Add(party.Id);

    /// <summary>From now on nothing that this party does is told to checkers, and nothing is expected of it.</summary>
    public void MarkByzantine(Party party)
    {
        party.IsByzantine = true;
        MarkFaulty(party);
    }

    /// <summary>Before the first event: a publisher's key and journal are copied at a time, and a second process goes on with them.</summary>
    public PublisherParty Copy(PublisherParty publisher, int milliseconds)
    {
        PublisherParty copy = new(this, _parties.Count, publisher.Name + "b", publisher.Topic, publisher.Left) { Identity = publisher.Id, IsGone = true };
        MarkByzantine(publisher);
        Add(copy, isByzantine: true);
        Simulation.After(milliseconds * Millisecond, () =>
        {
            copy.Disk = publisher.Disk.Clone();
            copy.IsGone = false;
            copy.Start();
        });
        return copy;
    }

    /// <summary>When the core heals, this witness is not of it: what ails it stays for ever.</summary>
    public void LeaveOut(WitnessParty witness) => _outside.Add(witness.Id);

    public void Excuse(string why) => _excuses[why] = _excuses.GetValueOrDefault(why) + 1;

    public void OnReplayed(WitnessParty witness, WitnessJournal journal)
    {
        if (journal.WasTailCut)
        {
            Simulation.Probe("torn tail cut", witness.Id);
        }

        if (journal.PagesRead > 0)
        {
            Simulation.Probe("index read from pages (S2)", witness.Id);
        }

        if (journal.Journal.WasScanned)
        {
            Simulation.Probe("checkpoint lost, all replayed (S2)", witness.Id);
        }
    }

    public void OnPublisherEnded(PublisherParty publisher, PublishException reason)
    {
        Excuse($"publisher ended: {reason.GetType().Name}");
        if (reason is PublishRefusedException)
        {
            OnRefused(publisher);
        }

        foreach (Checker check in ChecksOf(publisher))
        {
            check.OnPublisherEnded(publisher.Id, reason.Message);
        }
    }

    public void OnRefused(Party client)
    {
        Simulation.Probe("refused by policy", client.Id);
        Checks.ForEach(check => check.OnRefused(client.Id));
    }

    /// <summary>A correct party never throws.</summary>
    public void OnThrown(Party party, Exception fault)
    {
        foreach (Checker check in ChecksOf(party))
        {
            check.OnThrew(party.Id, fault);
        }

        Simulation.Note(TraceKind.Note, party.Id, $"threw: {fault.Message}");
        party.IsGone = true;
    }

    /// <summary>Back-offs grow further while faults go on, and the real ones are longer.</summary>
    private long HealMilliseconds => Plan.HealMilliseconds > 0 ? Plan.HealMilliseconds
        : MergeMilliseconds + ((60_000 + (Plan.Broadcasts * 500L))
            * (Plan.LastingLossPpm > 0 || Plan.StallPpm > 0 || Plan.HasRealTimeouts ? 4 : 1));

    /// <summary>B4: restores may follow the healing, and each waits 20 fetch timeouts for a member that is left out.</summary>
    private long MergeMilliseconds => Schedule.Restores.Count * 20L * Plan.FetchTimeoutTicks * Plan.TickMilliseconds;

    /// <summary>Until all that is due has happened, or the time for it is over.</summary>
    private void Settle()
    {
        long bound = Simulation.Now + (HealMilliseconds * Millisecond);
        while (Violation is null && Simulation.Now < bound && !IsSettled())
        {
            Simulation.RunUntil(Math.Min(bound, Simulation.Now + (SettleMilliseconds * Millisecond)), () => Violation is not null);
        }
    }

    private bool IsSettled() => Publishers.All(publisher => publisher.IsByzantine || publisher.IsGone || publisher.IsEnded || (publisher.IsUp && publisher.Left + publisher.InFlight == 0)) && Checks.TrueForAll(check => check.IsSettled);

    /// <summary>n − f correct witnesses and all correct clients become a core that works; everything else stays broken for ever.</summary>
    private void Heal()
    {
        Lot lot = Simulation.Choices.Next(ChoiceStream.Plan, 60);
        List<WitnessParty> correct = [.. Witnesses.Where(witness => IsReliable(witness.Id) && !witness.IsGone)];
        while (correct.FindAll(MayFail) is { Count: > 0 } candidates)
        {
            WitnessParty unlucky = lot.Of(candidates);
            correct.Remove(unlucky);
            _outside.Add(unlucky.Id);
        }

        Faults.Heal(party => _outside.Contains(party.Id));
        Network.Calm();
        IsHealed = true;
        Simulation.Note(TraceKind.Heal, -1, "the core heals");
        Checks.ForEach(check => check.OnHealed());
    }

    private Violation Note(Violation found)
    {
        Simulation.Note(TraceKind.Violation, found.Parties.Count > 0 ? found.Parties[0] : -1, $"{found.Checker}: {found.Text}");
        return found;
    }

    private ISigner NewSigner(int party)
    {
        if (!Plan.RealSignatures)
        {
            return _ideal.SignerOf(party);
        }

        byte[] seed = new byte[32];
        BinaryPrimitives.WriteInt32LittleEndian(seed, party + 1);
        return _recorded.Record(new Ed25519Signer(seed));
    }

    private Party RouteTo(Party caller, int witness) =>
        _secondHalves.TryGetValue(witness, out TwinWitness? second) && Sides.HalfFor(caller) == 1 ? second : _parties[witness];

    private WitnessParty NewAdversary(AdversaryKind kind, int seat)
    {
        WitnessIndex index = new(seat);
        return kind switch
        {
            AdversaryKind.Twins => new TwinWitness(this, seat, $"W{seat}a", index),
            AdversaryKind.Mutator => new MutatorWitness(this, seat, $"W{seat}", index),
            AdversaryKind.Colluder => new ColludingWitness(this, seat, $"W{seat}", index),
            _ => new SilentWitness(this, seat, $"W{seat}", index),
        };
    }

    /// <summary>The excluded clients follow the protocol. They count as Byzantine because no guarantee covers them.</summary>
    private void AddExtras()
    {
        if (Plan.TrespassPpm > 0)
        {
            Add(new Trespasser(this, _parties.Count, "T0"), isByzantine: true);
            Add(new PublisherParty(this, _parties.Count, "T1", _topics[0], share: 1_000), isByzantine: true);
            Add(new ReceiverParty(this, _parties.Count, "T2", _topics[0]), isByzantine: true);
        }

        if (Plan.FloodPpm > 0)
        {
            Add(new FloodingClient(this, _parties.Count, "F0"), isByzantine: true);
            Add(new BurstingClient(this, _parties.Count, "F1"), isByzantine: true);
        }

        if (Plan.ForgeryPpm > 0)
        {
            Add(new ForgingClient(this, _parties.Count, "Z0"), isByzantine: true);
        }

        if (Combined is not null)
        {
            foreach (Party client in Combined.NewClients(_parties.Count))
            {
                Add(client, client.IsByzantine);
            }
        }
        else if (Plan.AuditEveryMilliseconds > 0)
        {
            Add(new AuditorParty(this, _parties.Count, "A0"), isByzantine: false);
        }

        foreach (Party party in Directory?.NewParties(_parties.Count) ?? [])
        {
            Add(party, isByzantine: true);
        }

        for (int i = 0, first = _parties.Count; i < Plan.Replicas; i++)
        {
            Add(new ReplicaParty(this, _parties.Count, $"Q{i}", _topics[0]) { Identity = first }, isByzantine: false);
        }
    }

    private void Add(Party party, bool isByzantine)
    {
        _parties.Add(party);
        _names.Add(party.Name);
        if (isByzantine)
        {
            MarkByzantine(party);
        }
    }
}
