using System.Buffers;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A witness process: the node's own driver, validators and answers, on a simulated disk and network.</summary>
internal class WitnessParty : Party, IWitnessOutputs
{
    private readonly WitnessTestimony _testimony;
    private readonly List<Connection> _publishers = [];
    private readonly WitnessReaders _readers;
    private readonly WitnessListings? _listings;
    private readonly WitnessFetches _fetches;
    private readonly WitnessFetchAnswers _fetchAnswers;
    private readonly WitnessPeers _peers;
    private readonly WitnessDirectory _directory;
    private Committee? _exported;
    private WitnessRole _role = null!;
    private WitnessDriver _driver = null!;
    private BatchStore _store = null!;
    private Journal _journal = null!;
    private StoreScrub? _scrub;
    private BatchVerifier _batches = null!;
    private StreamUsers _users = new();
    private ReleaseLiar? _releaseLiar;
    private bool _isFlushing;
    private int _sendsLeft = int.MaxValue;

    public WitnessParty(SimulatedCluster cluster, int id, string name, WitnessIndex index)
        : base(cluster, id, name)
    {
        Index = index;
        _testimony = new WitnessTestimony(cluster, this);
        _listings = cluster.Plan.AuditEveryMilliseconds > 0 ? new WitnessListings(cluster, this, Send) : null;
        _readers = new WitnessReaders(cluster, this, _listings is null ? Send : _listings.Serve);
        _fetches = new WitnessFetches(cluster, this, Apply);
        _fetchAnswers = new WitnessFetchAnswers(cluster, this, Send);
        _peers = new WitnessPeers(cluster, this, Send);
        _directory = new WitnessDirectory(cluster, this, _listings, Send, Apply);
    }

    public WitnessIndex Index { get; }

    public BatchStore Store => _store;

    public bool IsDiskFull => _driver?.Space?.IsFull == true;

    public WitnessRole Role => _role;

    public PendingWriteBacks WriteBacks => _driver.WriteBacks;

    public IEnumerable<FetchOrder> Fetches => _fetches.Running;

    public SimulatedObjectStore Bucket => field ??= new SimulatedObjectStore(Cluster, this);

    /// <summary>Null unless it uses its object store.</summary>
    public WitnessTiering? Tiering { get; private set; }

    /// <summary>How often its disk was damaged since it was last up; each time may cost the last commit, which looks torn then.</summary>
    public ulong Damages { get; set; }

    /// <summary>Its disk was replaced or emptied since it was last up: no telling from it what it held.</summary>
    public bool IsDiskLost { get; set; }

    /// <summary>Its last durable commit.</summary>
    public ulong Mark => _driver.DurableMark.Value;

    /// <summary>Twins: which of the two of one identity this is; others are 0.</summary>
    public int Half { get; init; }

    public ISigner Signer => Cluster.SignerOf(Index);

    /// <summary>Rounds of its scrub since it started; -1 when it has none.</summary>
    public int ScrubRounds => _scrub?.Rounds ?? -1;

    public override Committee Known => File.Committee;

    /// <summary>Its own cluster.yaml, with the newest committee that it knows.</summary>
    public ClusterFile File => _directory.File;

    /// <summary>The newest epoch for which it has taken over, as it knew last.</summary>
    public uint TakenOver => _role?.Memory.TakenOver.Value ?? 0;

    /// <summary>Null for a witness that follows the protocol or is silent, and in a run without changes.</summary>
    public CommitteeLiar? Liar =>
        IsByzantine && Cluster.Plan.Changes > 0 && this is not SilentWitness ? field ??= new CommitteeLiar(Cluster, this) : null;

    public bool IsServingReaders => _driver.IsServingReaders;

    protected override bool MayStart => Index.Value < Cluster.Plan.Witnesses || _exported is not null;

    public bool IsPeer(int witness) => _peers.IsPeer(witness);

    public bool MayServe(Topic topic) => _driver.MayServe(topic);

    /// <summary>Its operator starts it as a follower, with the exported chain.</summary>
    public void Invite(Committee exported)
    {
        _exported = exported;
        Start();
    }

    /// <summary>Its operator puts a chain beside its cluster.yaml while it is stopped.</summary>
    public void Ship(Committee exported) => _exported = exported;

    /// <summary>Its operator asks for a report, after a command if there is one. The report proves a proposal's key, as the node's does.</summary>
    public void Ask(CommitteeMessage? command, Votes? proposal, Action<CommitteeReport> reply) => Act(Life, () => Apply(new ReportInput(command, report =>
        reply(report with
        {
            StoredBatches = _store.Streams.Sum(log => (long)log.End.Value),
            Votes = proposal is null ? report.Votes : [.. report.Votes, _role.Changes.PossessionFor(proposal)],
        }))));

    public override void Adopt(Committee newest) => Apply(new ChainInput(newest));

    public WitnessRole NewRole() => new(Cluster.Committee, Index, Signer, Cluster.NodeLimits)
    {
        OtherKeys = key => Cluster.Schedule.SignerOf(Index.Value, key),
        FollowerKeys = Cluster.Plan.ChecksReadiness ? index => PeerRules.FollowerKeyOf(File, index) : null,
        MayPublish = stream => File.MayPublish(stream.Topic, stream.Publisher),
    };

    /// <summary>A bit of what it stores flips; false when nothing is there yet.</summary>
    public bool Rot(ref Lot lot) =>
        StoreScrub.TryRot(this, _journal, Cluster.Witnesses.Where(peer => peer != this && peer.IsUp && !peer.IsByzantine), ref lot);

    /// <summary>S2: it makes a checkpoint as soon as it may.</summary>
    public void WantCheckpoint() => _driver.IsCheckpointWanted = true;

    /// <summary>Its cache holds only a few pages, so that they are read from the disk as in a long journal.</summary>
    public BatchStore NewStore() => new(pageRows: Cluster.Plan.SegmentBytes / 1024) { Pages = new PageCache(Cluster.Plan.SegmentBytes / 16) };

    /// <summary>Opens the journal on a disk, and restores it into an empty role and store.</summary>
    public WitnessJournal Replay(SimulatedDisk disk, WitnessContents into)
    {
        JournalOptions options = new()
        {
            NewId = Cluster.JournalIdOf(this),
            SegmentBytes = Cluster.Plan.SegmentBytes,

            // Half of the witnesses compact their small commits, and the others stay able to replay all from the start.
            PaddingBytesMax = Id % 2 == 1 ? 64 * 1024 : long.MaxValue,
            Tier = WitnessTiering.Open(Cluster, this, disk),
        };
        RetentionPolicy retention = ClusterSetup.RetentionOf(Cluster.Plan, Index.Value);
        if (IsByzantine && Cluster.Plan.HasFalseFloors)
        {
            // Half of the liars keep their statements, so that the others skip only bodies.
            retention = new RetentionPolicy { Bytes = 0, HistoryAge = Id % 2 == 0 ? TimeSpan.FromMilliseconds(1) : null };
        }

        return WitnessJournal.Open(
            disk, options, Cluster.Committee, Index, Cluster.Scheme, into.Role, into.Store,
            topic => _directory.SharedRetentionOf(topic) ?? (topic == ClusterDirectory.Topic
                ? RetentionPolicy.KeepAll
                : retention.Keeping(File.RulesOf(topic).EnforcedPromise)));
    }

    protected override void OnStart()
    {
        ISignatureScheme scheme = Cluster.Scheme;
        _store = NewStore();
        _batches = new BatchVerifier(Cluster.Committee.Cluster, Cluster.Committee.Limits, scheme);
        _role = NewRole();
        WitnessJournal journal = Replay(Disk, new WitnessContents(_role, _store));
        _journal = journal.Journal;
        _directory.Forget();
        Use(_role.Committee);
        Tiering = _journal.Tier is { } tier ? new WitnessTiering(Cluster, this, tier, _store) : null;
        _scrub = Cluster.Plan.StoreRotPpm > 0 ? new StoreScrub(Disk, journal.Journal, _store) : null;
        Cluster.OnReplayed(this, journal);
        foreach (Checker check in Cluster.ChecksOf(this))
        {
            check.OnReplayed(Id, journal.Journal.DurableMark, IsDiskLost);
        }

        if (Damages > 0 && !IsDiskLost)
        {
            Cluster.Checks.ForEach(check => check.OnDamagedStart(Id, journal.Journal.DurableMark + Damages, Mark));
        }

        (Damages, IsDiskLost) = (0, false);

        _directory.Start(journal);
        _driver = new WitnessDriver(_role, journal, _store, this)
        {
            Decided = _testimony.OnDecided,
            Directory = _directory.Liar?.KeepsAll == true ? null : _directory.Keeper,
            Quotas = _directory.Liar?.KeepsAll == true ? null : _directory.Quotas,
            Space = _directory.NewSpace(),
            Mended = _testimony.OnMended,
            Performed = commit =>
            {
                _testimony.OnSealed(commit);
                _testimony.OnPerformed(commit);
            },
        };
        _listings?.OnStart(journal, _driver);
        Protocol.Model.Run run = NextRun(_role.Memory);
        _driver.Start(run, newest: _exported);
        _testimony.OnClock();
        _driver.Tick(ClockMs);
        OnStarted(run);
        SealSoon();
    }

    protected virtual Protocol.Model.Run NextRun(DurableMemory memory) => memory.NextRun(ClockMs, unchecked((ushort)Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id).Bits()));

    /// <summary>The driver runs; it asks its peers (W9).</summary>
    protected virtual void OnStarted(Protocol.Model.Run run)
    {
    }

    protected override void OnCrash()
    {
        _users = new StreamUsers();
        _publishers.Clear();
        _readers.Clear();
        _fetches.Clear();
        _peers.Clear();
        _isFlushing = false;
        _sendsLeft = int.MaxValue;
    }

    protected override int TicksUntilDue => _driver.TicksUntilDue;

    protected override void TickDriver()
    {
        _testimony.OnClock();
        _driver.Tick(ClockMs);
        _listings?.OnTick();
    }

    protected override void OnTick()
    {
        _directory.ReloadOrganisations();
        _directory.DelayDirectory();
        TickDriverIfDue();
        _directory.ReportServedTopics();
        _scrub?.OnTick(found => Apply(new ScrubbedInput(found)));
        Tiering?.OnTick(found => Apply(new ScrubbedInput(found)));
        _testimony.OnTick();
        _peers.OnTick(Dials);
        _readers.OnTick();
        _fetches.OnTick();
        Liar?.OnTick(OpenCalls);
        _directory.Liar?.OnTick(OpenCalls);
        SealSoon();
    }

    public override void OnAccepted(Connection connection)
    {
        switch (connection.Kind)
        {
            case ChannelKind.Publish:
                connection.ServerState = new PublishValidator(
                    File, _store, _batches, Cluster.Scheme, Cluster.KeyOf(connection.Client), _driver.WriteBacks,
                    (frame, _) => Send(connection, IsByzantine ? (_releaseLiar ??= new(Cluster, Id)).Bend(frame) : frame))
                {
                    Call = new(_users, Cluster.KeyOf(connection.Client)),
                    Present = () => File,

                    // D2: without organisations, release 0.4.0 acked anybody's change of the directory, and such ones are stored.
                    Directory = connection.Client is Tenant && File.Ownership.Organisations is [] ? null : _directory.Keeper,
                    Quotas = _directory.Quotas,
                    Space = _driver.Space,
                };
                _publishers.Add(connection);
                break;
            case ChannelKind.Exchange:
                connection.ServerState = NewValidator(IndexOf(connection.Client));
                break;
            case ChannelKind.Bodies or ChannelKind.Tips:
                _readers.OnAccepted(connection);
                break;
            default:
                break;
        }
    }

    public override void OnOpened(Connection connection)
    {
        if (connection.Kind == ChannelKind.Exchange)
        {
            Apply(new PeerConnectedInput(IndexOf(connection.Server)));
        }
        else if (connection.ClientState is FetchTask fetch)
        {
            fetch.Since = SteadyMs;
            Send(connection, fetch.Request);
        }
    }

    public override void OnClosed(Connection connection)
    {
        _publishers.Remove(connection);
        (connection.ServerState as PublishValidator)?.OnClosed();
        _readers.OnClosed(connection);
        if (connection.Client == this && connection.Kind == ChannelKind.Exchange)
        {
            _peers.OnClosed(IndexOf(connection.Server).Value);
        }
        else
        {
            _fetches.End(connection);
        }
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        ReadOnlySequence<byte> message = new(bytes);
        switch (connection.Kind)
        {
            case ChannelKind.Publish:
                IPublishRequest request = FrameCodec.Decode<IPublishRequest>(message);
                if (request is BatchFrame { HandOver: { } handOver } carrier)
                {
                    OnMessage(connection, Cluster.Network.BytesOf(handOver));
                    request = carrier with { HandOver = null };
                    if (!connection.IsOpen)
                    {
                        break;
                    }
                }

                if (request is HelloFrame hello)
                {
                    _testimony.OnHello(hello);
                }

                if (Liar?.FalseAnswer(request) is { } lie)
                {
                    Cluster.Network.Send(connection, this, lie);
                }

                if (request is PurgeFrame question && _directory.Liar is { } denier)
                {
                    Send(connection, denier.Answer(question));
                    break;
                }

                ReportInput(connection, request);
                Take(connection, ((PublishValidator)connection.ServerState!).Take(request));
                ReportHandled();
                break;
            case ChannelKind.Exchange:
                IExchangeRequest told = FrameCodec.Decode<IExchangeRequest>(message);
                if (told is PurgeFrame && _directory.Liar?.KeepsAll == true)
                {
                    break;
                }

                if (told is HeartbeatFrame { Question: > 0 } sync && (Cluster.Plan.HasProofs || Cluster.Plan.HasConsumers))
                {
                    _directory.Liar?.Answer(sync, connection.Client, OpenCalls);
                }

                _testimony.Probes.IsTold = told is EvidenceFrame;
                if (told is RecallFrame recall)
                {
                    foreach (Checker check in Cluster.ChecksOf(this))
                    {
                        check.OnRecalled(Id, connection.Client.Identity, recall);
                    }
                }

                if (Liar?.FalseAnswer(told) is { } claim && CallTo(connection.Client.Identity) is { } back)
                {
                    Cluster.Network.Send(back, this, claim);
                }

                ReportInput(connection, told);
                Take(connection, ((ExchangeValidator)connection.ServerState!).Take(told));
                ReportHandled();
                _testimony.Probes.IsTold = false;
                _testimony.OnTold(told);
                if (told is CommitteeFrame votes && !IsByzantine
                    && connection.Client is WitnessParty { IsByzantine: true } sender && Known.Set.Contains(sender.Index))
                {
                    Cluster.VoteCheck?.OnHandled(Id, votes);
                }

                break;
            case ChannelKind.Fetch when connection.Client == this:
                _fetches.OnReply(connection, FrameCodec.Decode<IFetchReply>(message), bytes.Length);
                break;
            case ChannelKind.Fetch:
                _fetchAnswers.Answer(connection, FrameCodec.Decode<IFetchRequest>(message));
                break;
            case ChannelKind.Bodies or ChannelKind.Tips:
                _readers.Begin(connection, FrameCodec.Decode<ISubscribeRequest>(message));
                break;
            case ChannelKind.Directory:
                _directory.Answer(connection, (DirectoryFrame)FrameCodec.Decode<IStatusRequest>(message));
                break;
            case ChannelKind.Listing:
                _directory.Answer(connection, FrameCodec.Decode<IListRequest>(message));
                break;
            default:
                break;
        }
    }

    public override void OnDrained(Connection connection) => _readers.Serve(connection);

    void IWitnessOutputs.OnCommittee(Committee committee)
    {
        Use(committee);
        if (committee.Restores.Count > 0)
        {
            _directory.OnRestore();
        }

        Cluster.Network.CloseAllOf(this);
        _peers.RedialAtOnce();
        Cluster.OnAdopted(this, committee);
    }

    void IWitnessOutputs.ToPeer(WitnessIndex? peer, IExchangeRequest frame, int bytes) => _peers.Tell(peer, frame);

    void IWitnessOutputs.TipToPeer(WitnessIndex? peer, StreamId stream, TipFrame tip) => ((IWitnessOutputs)this).ToPeer(peer, tip, 0);

    void IWitnessOutputs.ToPublisher(PublicKey publisher, Slot slot, IPublishReply frame, int bytes)
    {
        foreach (Connection call in _publishers.ToArray())
        {
            AckFilter ackFilter = ((PublishValidator)call.ServerState!).AckFilter;
            if (Cluster.KeyOf(call.Client) == publisher && (frame is TipFrame ? ackFilter.HearsTip(slot) : ackFilter.Hears(slot)))
            {
                Send(call, frame);
            }
        }
    }

    void IWitnessOutputs.TipToPublisher(PublicKey publisher, Slot slot, TipFrame tip) => ((IWitnessOutputs)this).ToPublisher(publisher, slot, tip, 0);

    void IWitnessOutputs.TopicRose(Topic topic)
    {
        foreach (Connection reader in ReadersOf(topic).ToArray())
        {
            _readers.Serve(reader);
        }
    }

    void IWitnessOutputs.Fetch(FetchOrder order) => _fetches.Begin(order.Peer, new FetchTask(order, new CatchUpValidator(File, Cluster.Scheme, _batches, order, EdgeLimits.Default.InputBytesPerCallMax)));

    void IWitnessOutputs.Abandon(FetchOrder order) => _fetches.Abandon(order);

    void IWitnessOutputs.Repair(RepairOrder order) => _fetches.Begin(
        order.Peer, new FetchTask(order, new RepairValidator(File, Cluster.Scheme, _batches, _store, order)));

    void IWitnessOutputs.Abandon(RepairOrder order) => _fetches.Abandon(order);

    void IWitnessOutputs.Answer(StoredSlotOffer offer)
    {
        ValidatedFrame validated = new StoredAnswers(_store, _batches).Of(offer);
        if (validated.Reply is { } reply)
        {
            ((IWitnessOutputs)this).ToPublisher(offer.Offered.Statement.Header.Publisher, offer.Offered.Reference.Slot, reply, 0);
        }

        if (validated.Input is { } input)
        {
            After(1_000, () => Apply(input));
        }
    }

    Microsoft.Extensions.Logging.ILogger IWitnessOutputs.Log =>
        new MessageLogger(line => Cluster.Simulation.Trace?.Add(new TraceEvent(Cluster.Simulation.Trace.Count, Cluster.Simulation.Now, TraceKind.Note, Id, -1, 0, line)));

    /// <summary>Readers of a topic, with bodies or without, in the order in which they came.</summary>
    protected IEnumerable<Connection> ReadersOf(Topic topic) => _readers.Of(topic);

    /// <summary>Open calls of publishers, in the order in which they came.</summary>
    protected IEnumerable<Connection> Publishers => _publishers.Where(call => call.IsOpen);

    /// <summary>The open calls on which it can send unasked: of publishers, of readers and to peers.</summary>
    protected IEnumerable<Connection> OpenCalls =>
        Publishers.Concat(Cluster.Topics.SelectMany(ReadersOf)).Concat(_peers.Open);

    /// <summary>The open exchange with a peer; null when there is none.</summary>
    protected Connection? CallTo(int peer) => _peers.CallTo(peer);

    /// <summary>Whether it tells this peer anything.</summary>
    protected virtual bool Dials(int peer) => true;

    /// <summary>What leaves passes here.</summary>
    protected virtual void Send(Connection connection, IFrame frame)
    {
        if (_sendsLeft-- == 0)
        {
            throw new PowerCutException();
        }

        if (frame is FloorFrame)
        {
            Cluster.Simulation.Probe("retention cut", Id);
        }

        if ((Cluster.Plan.TrespassPpm > 0 || (Cluster.Directory is not null && connection.Client is Tenant or ReceiverParty))
            && connection.Client is not WitnessParty)
        {
            Cluster.ChecksOf(this).ForEach(check => check.OnServed(Id, connection.Client.Identity, connection.Kind, frame));
        }

        if ((frame is CommitteeFrame message && Liar is { } liar ? liar.Votes.Bend(message) ?? liar.Bend(message) : frame) is { } leaving)
        {
            Cluster.Network.Send(connection, this, leaving);
        }

        (frame as BodyFrame)?.BodyOwner?.Dispose();
    }

    private static WitnessIndex IndexOf(Party party) => ((WitnessParty)party).Index;

    protected void Apply(CoreInput input)
    {
        CountedAck[] counted = _testimony.CountedOf(input);
        _testimony.OnOffered(input as BatchInput);
        _listings?.OnAwake();
        _driver.Apply(input);
        _testimony.OnHandled(input as BatchInput);
        _testimony.OnCounted(counted);
        SealSoon();
    }

    private void Use(Committee committee)
    {
        _directory.Use(committee);
        _peers.Update();
    }

    private ExchangeValidator NewValidator(WitnessIndex peer) => new(Known, Index, peer, _store, new CountedSignatures(Cluster.Scheme))
    {
        IsClient = key => File.ClientOf(key) is not null,
        Standing = File.StandingOf(peer) ?? WitnessStanding.Follower,
        Reply = message => ((IWitnessOutputs)this).ToPeer(peer, CommitteeFrame.From(message), 0),
    };

    private void Take(Connection connection, ValidatedFrame validated)
    {
        ReportValidated(connection, validated.Input, validated.Fault);
        if (validated.Reply is { } reply)
        {
            Send(connection, reply);
        }

        if (validated.Input is { } input)
        {
            Apply(input);
        }

        if (validated.Fault is not null)
        {
            Cluster.Network.Close(connection);
        }
    }

    /// <summary>One commit at a time, as in the node; what comes meanwhile is the next one.</summary>
    private void SealSoon()
    {
        if (_isFlushing || _driver.Seal() is not { } commit)
        {
            return;
        }

        Flush(commit);
    }

    private void Flush(JournalCommit commit)
    {
        _isFlushing = true;
        _testimony.OnSealed(commit);
        long delay = Cluster.Faults.OnCommit(this, out int sendsLeft);
        After(delay, () =>
        {
            commit.Perform();
            _listings?.OnAwake();
            _isFlushing = false;
            _testimony.OnPerformed(commit);
            _sendsLeft = sendsLeft;

            // The node says so when no input waits; here it is every other commit, whatever waits.
            _driver.OnDurable(commit, isAlone: commit.Mark % 2 == 0);
            _sendsLeft = int.MaxValue;
            SealSoon();
        });
    }
}
