using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A known client that tries every way of publishing and reading where the policy excludes it.</summary>
internal sealed class Trespasser(SimulatedCluster cluster, int id, string name) : HostileClient(cluster, id, name)
{
    protected override void OnTick()
    {
        base.OnTick();
        if (Cluster.Simulation.Choices.Fault(ChoiceStream.Adversary, Id, Cluster.Plan.TrespassPpm, out Lot lot))
        {
            int witness = lot.Below(Cluster.Plan.AllWitnesses);
            Note(Move(witness, ref lot), lot, witness);
        }
    }

    private string Move(int witness, ref Lot lot)
    {
        Topic topic = lot.Of(Cluster.Topics);
        BatchRef? batch = Cluster.Overheard.Certificate(ref lot)?.Batch;
        switch (lot.Below(8))
        {
            case 0:
                bool withBodies = lot.Below(2) == 0;
                StartFrame start = new(topic, lot.Of([StartPosition.Earliest, StartPosition.Latest]), [], withBodies);
                Ask(witness, withBodies ? ChannelKind.Bodies : ChannelKind.Tips, start);
                return "subscribes";
            case 1 or 2 when batch is { } one:
                Ask(witness, ChannelKind.Fetch, lot.Below(2) == 0
                    ? new FetchFrame(one.Stream, Sequence.Zero, one.Sequence, WithBodies: lot.Below(2) == 0)
                    : new FetchFrame(one.Stream, one.Sequence, one.Sequence, WithBodies: true, one.Digest));
                return "fetches";
            case 3 when batch is { } one:
                Send(witness, new InquiryFrame(topic));
                Send(witness, new FetchFrame(one.Stream, one.Sequence, one.Sequence, WithBodies: true));
                return "asks for another's batches as if they were its own";
            case 4 when Cluster.Overheard.LastBatch is SignedBatch other:
                Send(witness, new BatchFrame(other));
                return "sends another's batch";
            default:
                topic = lot.Of([topic, topic, AccessRules.Closed, AccessRules.Unknown, AccessRules.Open]);
                Send(witness, Extend(NewStream(topic, ref lot)));
                return $"publishes to {topic}";
        }
    }
}
