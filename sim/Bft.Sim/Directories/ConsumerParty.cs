using Bft.Node;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>U2: a client that reports how far it is done. It repeats old reports, and forges those of other consumers.</summary>
internal sealed class ConsumerParty(SimulatedCluster cluster, int id, string name) : DirectoryParty(cluster, id, name)
{
    private const int ReportEveryMs = 500;

    /// <summary>Some batches must still be needed while a lagging witness catches up after the chaos.</summary>
    private const int PauseMs = 3000;

    private readonly List<QueryFrame> _sent = [];
    private long _reportAt;

    private UntilDone Checker => field ??= Cluster.Checks.OfType<UntilDone>().Single();

    private string? OwnName => World.Consumers.FirstOrDefault(consumer => consumer.Key == Key)?.Name;

    protected override void OnTick()
    {
        if (!Cluster.IsHealed)
        {
            _reportAt = SteadyMs + PauseMs;
            if (IsTurn(12, out Lot lot))
            {
                ReportSome(ref lot);
            }
        }
        else if (SteadyMs >= _reportAt && OwnName is { } own)
        {
            _reportAt = SteadyMs + ReportEveryMs;
            ReportAll(own);
        }
    }

    private void ReportSome(ref Lot lot)
    {
        Topic topic = lot.Of(Cluster.Topics);
        string consumer = OwnName is { } own && lot.Below(4) > 0 ? own : lot.Of(World.Consumers).Name;
        ulong behind = (ulong)lot.Below(3);
        _sent.Add(Report(topic, consumer, Checker.EndsIn(topic).Select(
            end => new Slot(end.Stream, new Sequence(Math.Max(end.Sequence.Value, behind) - behind)))));
        for (int witness = 0; witness < Cluster.Plan.AllWitnesses; witness++)
        {
            Ask(witness, ChannelKind.Listing, lot.Below(4) == 0 ? lot.Of(_sent) : _sent[^1]);
        }
    }

    /// <summary>Looks into the stores, so that a run is not filled with reports that change nothing.</summary>
    private void ReportAll(string own)
    {
        foreach (Topic topic in Cluster.Topics)
        {
            Slot[] ends = [.. Checker.EndsIn(topic)];
            foreach (WitnessParty witness in Cluster.Witnesses.Where(
                one => one.IsUp && one.File.PolicyFor(topic)!.UntilDone.Contains(own, StringComparer.Ordinal)))
            {
                if (ends.Any(end => witness.Store.TryFind(end.Stream, out StreamLog? log) && log.DoneBy(own).End < end.Sequence))
                {
                    Ask(witness.Index.Value, ChannelKind.Listing, Report(topic, own, ends));
                }
            }
        }
    }

    private QueryFrame Report(Topic topic, string consumer, IEnumerable<Slot> ends)
    {
        QueryFrame report = new() { Topic = topic, Consumer = consumer, DoneGeneration = 0, Cursors = [.. ends] };
        if (consumer == OwnName)
        {
            Checker.OnDone(consumer, report.Cursors);
        }

        return report;
    }
}
