using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Sim;

/// <summary>A correct client that exports the topics again and again with the client's own steps, and in order if it can.</summary>
internal sealed class Exporter(SimulatedCluster cluster, int id, string name) : ReadingClient(cluster, id, name)
{
    private const long ChaosTimeoutMs = 4_000;
    private const long HealedTimeoutMs = 70_000;

    private long _dueAtMs = cluster.Plan.AuditEveryMilliseconds;
    private long _timeoutAtMs;
    private bool _isLast;
    private bool _hasSkippedPositions;

    /// <summary>Whether it has exported the honest topic with heads since the run came to rest.</summary>
    public bool IsDone { get; private set; }

    /// <summary>O7: only a restore, or a purge that has ended after the records, takes the cuts of batches that stay.</summary>
    private bool MayLackCuts => Cluster.Era > 0
        || Cluster.Purges.CounterOf(CutReader.TopicOf(Combined.HonestTopic)) > Cluster.Purges.CounterOf(Combined.HonestTopic);

    protected override void OnTick()
    {
        base.OnTick();
        bool isLast = !IsDone && Combined.IsAtRest;
        if (IsWorking && (SteadyMs >= _timeoutAtMs || isLast != _isLast))
        {
            Abandon("The export did not end in time.");
        }

        if (IsWorking || IsDone)
        {
            return;
        }

        if (SteadyMs >= _dueAtMs || isLast)
        {
            Lot lot = NextLot();
            _isLast = isLast;
            _dueAtMs = SteadyMs + lot.Between(1, 2 * Cluster.Plan.AuditEveryMilliseconds);
            _timeoutAtMs = SteadyMs + (isLast ? HealedTimeoutMs : ChaosTimeoutMs);
            Begin(ExportAsync(isLast ? Combined.HonestTopic : lot.Of(Cluster.Topics), isLast));
        }
    }

    private async Task ExportAsync(Topic topic, bool isLast)
    {
        // No orderer works for the hostile owner.
        ClusterFile settings = Combined.Directory.Read();
        OrderGenesis? order = topic == Combined.HonestTopic ? settings.Directory.OrderOf(topic.Name)?.Genesis : null;
        if (isLast && _hasSkippedPositions && MayLackCuts)
        {
            // The last export has failed, and the command then advises to leave the order out.
            Cluster.Probe(ProbeNames.PositionsLost, Id);
            order = null;
        }

        Cluster.Simulation.Note(TraceKind.Note, Id, $"exports {topic}");
        using MemoryStream file = new();
        ExportRun run = new(new Host(Cluster, this, topic, order), new ExportWriter(file, Cluster.Cluster, topic) { Scheme = Cluster.Scheme }, topic);
        SubscriptionOptions options = new()
        {
            UntilEnd = true,
            Ordered = order is not null,
            OnSkipped = gap => _hasSkippedPositions |= isLast && gap.IsOfOrder,
        };
        ExportFacts facts = await run.RunAsync(options, withHeads: true).ConfigureAwait(false);
        ProofVerdict announced = facts.Judge(settings);
        ProofVerdict verdict = Combined.Judge.Verify(file, topic, Cluster.Committee, settings, "A true export");
        if (verdict.Summary != announced.Summary)
        {
            Combined.Verdicts.OnTrueFileRejected(topic, $"Its exporter says: {announced} The verifier says: {verdict}");
        }

        if (verdict.Reasons.Intersect([PartialReason.NoHeads, PartialReason.Unconfirmed]).Any())
        {
            throw new TooFewAnswersException(verdict.Summary, 0, isRefusal: false);
        }

        if (verdict is { Kind: VerdictKind.Whole, Export.Order: not null })
        {
            Cluster.Probe(ProbeNames.WholeInOrder, Id);
        }

        IsDone = isLast;
    }

    private sealed class Host(SimulatedCluster cluster, Exporter client, Topic topic, OrderGenesis? order) : IExportHost
    {
        private const long BufferBytes = 64 * 1024;
        private const long PauseMs = 250;

        private int _readings;
        private int _rounds;

        public Committee Committee => client.Known;

        public async Task<HeadRound?> TryGetHeadsAsync()
        {
            await PauseAsync(Math.Max(0, _rounds++ - 1)).ConfigureAwait(false);
            try
            {
                return (await client.GetHeadsAsync(topic).ConfigureAwait(false)).WithoutOutliers();
            }
            catch (TooFewAnswersException)
            {
                return null;
            }
        }

        public async Task<Cursor> ReadAsync(SubscriptionOptions options, Action<DeliveredBatch> onBatch)
        {
            await PauseAsync(_readings++).ConfigureAwait(false);
            if (order is not null)
            {
                return await ReadInOrderAsync(new CharterChain(order, cluster.Scheme), options, onBatch).ConfigureAwait(false);
            }

            options = (await new HistoryQueries(client).ResolveAsync(topic, options, saved: null, CancellationToken.None).ConfigureAwait(false)).Options;
            await client.ReadAsync(topic, options, onBatch, CancellationToken.None).ConfigureAwait(false);
            return options.Until!;
        }

        private async Task<Cursor> ReadInOrderAsync(CharterChain chain, SubscriptionOptions options, Action<DeliveredBatch> onBatch)
        {
            SimulatedOrderHost host = new(cluster, client, topic);
            OrderedReader reader = new(host, new CutReader(host, chain), BufferBytes) { EndsAtHead = true };
            await using (reader.ConfigureAwait(false))
            {
                await reader.OpenAsync(options.StartAtPosition?.Batch ?? 0).ConfigureAwait(false);
                Cursor end = reader.Head.Positions;
                while (await reader.NextAsync().ConfigureAwait(false) is var (item, placement))
                {
                    if (placement is not null)
                    {
                        onBatch(new DeliveredBatch(item!.Batch!.Value, 0, isRedelivery: false, Committee.Limits) { Placement = placement });
                    }
                    else if (item?.Gap is { } gap)
                    {
                        cluster.Simulation.Note(TraceKind.Note, client.Id, $"skips the positions from {gap.First} to {gap.Floor}");
                        options.OnSkipped?.Invoke(gap);
                    }
                }

                return end;
            }
        }

        private Task PauseAsync(int pauses)
        {
            long untilMs = client.SteadyMs + (pauses * PauseMs);
            return client.UntilAsync(() => client.SteadyMs >= untilMs);
        }
    }
}
