using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Hosts the real <see cref="Orderer"/> over the run's witnesses, as <see cref="OrdererRun"/> does. It steps at each tick.</summary>
/// <remarks>Its operator approves the orderers that the owner asks for, and stops it when they have made a cut.</remarks>
internal sealed class OrdererParty(SimulatedCluster cluster, int id, string name) : ReadingClient(cluster, id, name)
{
    private const long DirectoryLagMs = 200;
    private const long RetryMs = 1000;
    private const long ReportMs = 1000;
    private const int JunkBytes = 128 * 1024;

    private readonly Dictionary<Digest, List<byte[]>> _saved = []; // by order; it outlasts a crash
    private readonly HashSet<Digest> _finished = [];
    private TopicOrder? _order;
    private ClusterFile _settings = null!;
    private long _startAtMs;
    private int _junkLeft = CombinedWorld.SmallShareBytes;

    /// <summary>A4: once the order is append-only, it also publishes as much junk as the whole share holds.</summary>
    public bool SendsJunk { get; init; }

    private Topic Topic => Combined.HonestTopic;

    private Topic Records => CutReader.TopicOf(Topic);

    protected override void OnTick()
    {
        _settings = Combined.Directory.Read(DirectoryLagMs);
        TopicOrder? named = _settings.Directory.OrderOf(Topic.Name) is { } order && order.Keys.Contains(Key) ? order : null;
        if (named?.OrderId != _order?.OrderId)
        {
            Abandon("The directory no longer names it.");
        }

        _order = named;
        base.OnTick();
        if (IsWorking)
        {
            _startAtMs = SteadyMs + RetryMs;
        }
        else if (named is not null && SteadyMs >= _startAtMs && !_finished.Contains(named.OrderId))
        {
            _startAtMs = SteadyMs + RetryMs;
            Begin(OrderAsync(named.Genesis));
        }
    }

    private async Task OrderAsync(OrderGenesis genesis)
    {
        SimulatedOrderHost host = new(Cluster, this, Topic, subjects: ["$bft/none"]);
        _saved.TryAdd(genesis.Id, []);
        IEnumerable<OrderRecord> saved = _saved[genesis.Id].Select(bytes => OrderRecord.Parse(bytes, genesis)!);
        Orderer orderer = new(new CharterChain(genesis, Cluster.Scheme), Cluster.SignerOf(this), saved, host.ClosedUpTo)
        {
            PauseMs = (long)OrdererService.DefaultPause.TotalMilliseconds,
            ApprovesWanted = true,
        };
        RecordPublisher publisher = Open(new RecordPublisher(Cluster, this, Records));
        Cursor end = (await host.GetHeadAsync(Records).ConfigureAwait(false)).Positions;
        HashSet<StreamId> unread = [.. end.Positions.Keys];
        SimulatedFeed records = host.Open(CursorOf(Records, end.Positions.Select(at => new Slot(at.Key, at.Value.Next.Preceding))), end);
        SimulatedFeed batches = ReadFromFrontier(host, orderer);
        AuditorListing? report = null;
        long reportAtMs = SteadyMs;
        while (!IsReplaced(orderer))
        {
            long nowMs = SteadyMs;
            await UntilAsync(() => SteadyMs >= nowMs + Cluster.Plan.TickMilliseconds).ConfigureAwait(false);
            while (records.TryTake() is { } item)
            {
                unread.ExceptWith(item.StreamsPassing(end));
                TakeRecords(orderer, item);
            }

            await TakeBatchesAsync(orderer, batches).ConfigureAwait(false);
            if (unread.Count == 0 && Step(orderer, publisher).ReadsAgain)
            {
                Close(batches);
                batches = ReadFromFrontier(host, orderer);
            }

            if (SteadyMs >= reportAtMs && report?.IsOver != false)
            {
                report = ReportPlaced(orderer, report);
                reportAtMs = SteadyMs + ReportMs;
            }
        }

        _finished.Add(genesis.Id);
        Cluster.Probe(ProbeNames.OrderersReplaced, Id);
    }

    private static Cursor CursorOf(Topic topic, IEnumerable<Slot> slots)
    {
        Cursor cursor = new(topic);
        foreach (Slot slot in slots)
        {
            cursor.Set(slot.Stream, new CursorPosition(slot.Sequence));
        }

        return cursor;
    }

    private SimulatedFeed ReadFromFrontier(SimulatedOrderHost host, Orderer orderer) =>
        host.Open(CursorOf(Topic, orderer.Frontier.Streams.Select(run => new Slot(run.Stream.Id, run.End))), null);

    /// <summary>O16: tells the witnesses the frontier, if the topic has consumers. The steps go on while they answer.</summary>
    private AuditorListing? ReportPlaced(Orderer orderer, AuditorListing? before)
    {
        if (before is not null)
        {
            Close(before);
        }

        Slot[] ends = [.. orderer.Frontier.Streams.Select(run => new Slot(run.Stream.Id, run.End))];
        QueryFrame report = new() { Topic = Topic, Consumer = BuiltInTopics.OrderConsumer, DoneGeneration = 0, Cursors = ends };
        return ends is [] || _settings.RulesOf(Topic).Consumers is [] ? null : Open(new AuditorListing(Cluster, this, report));
    }

    private bool IsReplaced(Orderer orderer) => orderer.Cuts.Top?.Votes.Vote.Charter > 0 && orderer.Cuts.Chain.Charter.IndexOf(Key) < 0;

    private void TakeRecords(Orderer orderer, FeedItem item)
    {
        if (item.Stream is { } stream)
        {
            orderer.OnRecords(stream.Publisher, item.Slot, item.Messages);
            ReportTop(orderer);
        }
        else if (item.Purge is not null)
        {
            orderer.OnRecordsPurged();
        }
    }

    private async Task TakeBatchesAsync(Orderer orderer, SimulatedFeed batches)
    {
        while (batches.TryTake() is { } item)
        {
            item.Release();
            if (item.Batch?.Batch.Statement.Statement is { } batch)
            {
                orderer.OnSlots(batch.Header, batch.Sequence.Following, batch.Ancestor, SteadyMs);
            }
            else if (item.Purge is { } purge)
            {
                orderer.OnPurged(purge.Counter);
            }
            else if (item.Gap is { IsLost: false } gap)
            {
                // O2: deleted slots get their positions too, but a gap names its stream only by the id.
                HeadRound round = await GetHeadsAsync(Topic).ConfigureAwait(false);
                foreach (CredibleStream stream in round.Streams.Where(stream => stream.Header.Id == gap.Stream))
                {
                    orderer.OnSlots(stream.Header, gap.Floor, default, SteadyMs);
                }
            }
        }
    }

    private OrdererEffects Step(Orderer orderer, RecordPublisher publisher)
    {
        orderer.Wanted = _order!.Wanted;
        orderer.RefreshMs = (long?)_settings.PolicyFor(Records)?.RetainAge?.TotalMilliseconds / 4;
        OrdererEffects effects = orderer.Step(SteadyMs);
        ReportTop(orderer);
        if (orderer.Cuts.ForkHeight is { } height)
        {
            throw OrderException.OfFork(Topic, height);
        }

        List<byte[]> disk = _saved[_order.OrderId];
        if (effects.IsCheckpoint)
        {
            disk.Clear();
        }

        disk.AddRange(effects.Save.Select(record => record.Encode()));
        publisher.Send(effects.Publish.Select(record => record.Encode()));
        if (SendsJunk && _junkLeft > 0 && publisher.IsIdle && _settings.PromiseOf(Records) is not null)
        {
            _junkLeft -= JunkBytes;
            publisher.Send([new byte[JunkBytes]]);
            Cluster.Probe(ProbeNames.JunkOrdered, Id);
        }

        return effects;
    }

    private void ReportTop(Orderer orderer)
    {
        if (orderer.Cuts.Top is { } top && Combined.Hoard.TryAddCut(orderer.Cuts.Chain, top))
        {
            string runs = string.Join(", ", top.Cut.Runs.Select(run => $"{run.Stream.Id.ToString()[..4]}/{run.First}+{run.Count}"));
            Cluster.Simulation.Note(TraceKind.Note, Id, $"cut {top.Cut.Height} at the position {top.Cut.First}: {runs}");
            Combined.Verdicts.OnFinal(orderer.Cuts.Chain.Genesis.Id, top.Cut.First, top.Cut.Runs);
        }
    }
}
