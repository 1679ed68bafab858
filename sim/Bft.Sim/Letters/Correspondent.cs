using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A client that publishes mail, dead letters or copies. It offers each batch until the witnesses store it.</summary>
internal sealed class Correspondent(SimulatedCluster cluster, int id, string name) : HostileClient(cluster, id, name)
{
    private const int OfferEveryMs = 150;

    private readonly List<Branch> _streams = [];
    private long _offerAt;

    public Branch Begin(Topic topic)
    {
        Lot lot = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id);
        _streams.Add(NewStream(topic, ref lot));
        return _streams[^1];
    }

    public VerifiedBatch Publish(Branch stream, Message message)
    {
        BodyBuilder builder = new(Cluster.Committee.Limits);
        builder.TryAdd(message);
        byte[] body = new byte[builder.BodyLength];
        Ancestor before = stream.Batches is [.., var last] ? Ancestor.Previous(last.Digest) : stream.Start;
        BatchStatement statement = BatchStatement.Create(stream.Header, stream.End, before, builder.Build(body));
        stream.Batches.Add(BatchVerifier.Sign(statement, Cluster.SignerOf(this), body, null));
        return stream.Batches[^1];
    }

    /// <summary>Returns the number of a stream's batches that a correct witness stores.</summary>
    public int StoredOf(Branch stream) => (int)Cluster.Witnesses.Where(witness => !witness.IsByzantine)
        .Max(witness => Cluster.StoredTip(witness.Id, stream.Header.Id)?.Sequence.Following.Value ?? 0);

    protected override void OnTick()
    {
        base.OnTick();
        if (SteadyMs < _offerAt)
        {
            return;
        }

        _offerAt = SteadyMs + OfferEveryMs;
        foreach (VerifiedBatch batch in _streams.SelectMany(stream => stream.Batches.Skip(StoredOf(stream)).Take(1)))
        {
            for (int witness = 0; witness < Cluster.Plan.AllWitnesses; witness++)
            {
                Send(witness, new BatchFrame(new SignedBatch(batch.Statement.Statement.Bytes, batch.Statement.Signature, batch.Body)));
            }
        }
    }
}
