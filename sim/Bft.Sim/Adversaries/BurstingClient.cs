using System.Buffers;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A client that passes each limit of a witness in one burst. It makes each kind of burst once, in an order that the seed
/// decides, beside the steady flood of <see cref="FloodingClient"/>. Each of the two must keep its own share.
/// </summary>
internal sealed class BurstingClient(SimulatedCluster cluster, int id, string name) : HostileClient(cluster, id, name)
{
    private const int HandOvers = 66;
    private const int HeavyBytes = 24_000;
    private const long Millisecond = 1_000_000;

    private readonly List<Burst> _left = cluster.Plan.HasSmallShares
        ? [.. Enum.GetValues<Burst>()]
        : [Burst.Fetches, Burst.HandOvers, Burst.HeldBytes];

    private readonly Dictionary<(BatchRef Batch, Epoch Epoch), SortedDictionary<int, CertificateEntry>> _acks = [];
    private readonly HashSet<StreamId> _toHandOver = [];
    private int _topics;

    private enum Burst
    {
        Fetches,
        HandOvers,
        HeldBytes,
        Streams,
        UncertifiedBytes,
        Evidence,
    }

    /// <summary>The witness that the steady flood goes to.</summary>
    private int Target => Cluster.Witnesses.First(witness => !witness.IsByzantine).Id;

    /// <summary>R5: the first certificate of a burst is handed over on many calls, and then by another client.</summary>
    public override void OnMessage(Connection connection, byte[] bytes)
    {
        if (_toHandOver.Count == 0 || FrameCodec.Decode<IFrame>(new ReadOnlySequence<byte>(bytes)) is not AcksFrame acks
            || !AckBundle.TryParse(Cluster.Cluster, acks.Bundle.Span, out AckBundle? bundle))
        {
            return;
        }

        foreach (AckLeaf leaf in bundle.Leaves.Where(leaf => _toHandOver.Contains(leaf.Statement.Batch.Stream)))
        {
            (BatchRef Batch, Epoch Epoch) acked = (leaf.Statement.Batch, bundle.Root.Epoch);
            _acks.TryAdd(acked, []);
            _acks[acked][bundle.Root.Witness.Value] = AckForge.EntryOf(bundle, leaf);
            if (_acks[acked].Count == Cluster.MembersOf(acked.Epoch.Value)?.Quorum)
            {
                _toHandOver.Clear();
                HandOver(new CertifiedFrame(new QuorumCertificate(acked.Batch, acked.Epoch, [.. _acks[acked].Values]).Bytes, []));
            }
        }
    }

    protected override void OnTick()
    {
        base.OnTick();
        if (_left.Count == 0 || !Cluster.Simulation.Choices.Fault(ChoiceStream.Flood, Id, Cluster.Plan.FloodPpm / 4, out Lot lot))
        {
            return;
        }

        Burst burst = lot.Of(_left);
        _left.Remove(burst);
        int any = lot.Below(Cluster.Plan.Witnesses);
        Note($"floods in a burst ({burst})", lot);
        switch (burst)
        {
            case Burst.Fetches:
                Spread(streams: 9, lot.Below(2) == 0 ? Cluster.Plan.FaultyMax + 1 : Cluster.Plan.AllWitnesses, ref lot);
                break;
            case Burst.HandOvers:
                Spread(streams: 1, Cluster.Plan.AllWitnesses, ref lot);
                break;
            case Burst.HeldBytes:
                FillHeldBytes(any, ref lot);
                break;
            case Burst.Streams:
                SendChains(Target, batches: Cluster.Plan.StreamsPerPublisherMax + 2, perStream: 1, payloadBytes: 16, ref lot);
                break;
            case Burst.UncertifiedBytes:
                SendChains(any, (Cluster.Plan.UncertifiedBytesMax / HeavyBytes) + 3, Cluster.Plan.WindowSlots, HeavyBytes, ref lot);
                break;
            default:
                Equivocate(any, ref lot);
                break;
        }
    }

    /// <summary>Each stream has a topic of its own, so that the limit on incarnations (W11) does not come first.</summary>
    private Branch NewStream(ref Lot lot) => NewStream(new Topic($"topic-flood-{_topics++}"), ref lot);

    /// <summary>W8: other witnesses ack or certify these streams, and the target must fetch them all.</summary>
    private void Spread(int streams, int witnesses, ref Lot lot)
    {
        for (int i = 0; i < streams; i++)
        {
            Branch stream = NewStream(ref lot);
            BatchFrame batch = Extend(stream);
            _toHandOver.Add(stream.Header.Id);
            foreach (int witness in Enumerable.Range(0, Cluster.Plan.AllWitnesses).Where(witness => witness != Target).Take(witnesses))
            {
                Send(witness, batch);
            }
        }
    }

    private void HandOver(CertifiedFrame certificate)
    {
        for (int i = 0; i < HandOvers; i++)
        {
            Ask(Target, ChannelKind.Publish, certificate);
        }

        FloodingClient other = Cluster.All.OfType<FloodingClient>().First();
        other.After((3L * Cluster.Plan.DelayMaxMicroseconds * 1_000) + Millisecond, () => other.Ask(Target, ChannelKind.Publish, certificate));
    }

    /// <summary>W4: these streams link to a batch that does not exist, so their next batches are held too.</summary>
    private void FillHeldBytes(int witness, ref Lot lot)
    {
        List<BatchFrame> batches = [];
        while (batches.Count < 12)
        {
            Branch stream = NewStream(ref lot) with { Start = Ancestor.Link(new Incarnation(1, 1), Sequence.Zero, default) };
            for (int left = 1 + lot.Below(Math.Min(Cluster.Plan.WindowSlots, 4)); left > 0; left--)
            {
                batches.Insert(lot.Below(batches.Count + 1), Extend(stream, 1 + lot.Below(RunPlan.HeldBytesMax / 4)));
            }
        }

        batches.ForEach(batch => Send(witness, batch));
    }

    private void SendChains(int witness, int batches, int perStream, int payloadBytes, ref Lot lot)
    {
        Branch? stream = null;
        for (int i = 0; i < batches; i++)
        {
            stream = i % perStream == 0 ? NewStream(ref lot) : stream;
            Send(witness, Extend(stream!, payloadBytes));
        }
    }

    /// <summary>C3: it proves itself faulty in more streams than a witness keeps evidence for.</summary>
    private void Equivocate(int witness, ref Lot lot)
    {
        for (int i = 0; i < Cluster.Plan.ProvenStreamsMax + 2; i++)
        {
            Branch stream = NewStream(ref lot);
            Send(witness, Extend(stream with { Batches = [] }, payloadBytes: 1));
            Send(witness, Extend(stream, payloadBytes: 2));
        }
    }
}
