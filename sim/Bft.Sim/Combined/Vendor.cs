using System.Buffers;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A publisher that works with the relay. It dates some streams back. Its last batch goes to just enough correct witnesses
/// for the colluders to complete a certificate in private, and the others get another batch for that slot.
/// </summary>
internal sealed class Vendor(SimulatedCluster cluster, int id, string name) : DirectoryParty(cluster, id, name)
{
    private const int PayloadBytes = 200;

    private Branch? _stream;
    private bool _hasHidden;

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        if (_hasHidden)
        {
            Cluster.Conspiracy.Learn(FrameCodec.Decode<IFrame>(new ReadOnlySequence<byte>(bytes)));
        }
    }

    protected override void OnTick()
    {
        if (Cluster.IsHealed || _hasHidden)
        {
            return;
        }

        base.OnTick();
        if (!IsTurn(8, out Lot lot))
        {
            return;
        }

        Note("publishes", lot);
        if (_stream is null || Cluster.Operators.Newest.HasClosed(_stream.Header.Incarnation) || Cluster.Changes.IsClosed(_stream.Header.Id))
        {
            _stream = Begin(ref lot);
        }

        if (_stream.Batches.Count > 1 && Cluster.Conspiracy.Witnesses.Any() && lot.Below(3) == 0)
        {
            Hide(_stream);
            return;
        }

        _stream.Extend(Cluster, this, new byte[PayloadBytes]);
        foreach (VerifiedBatch batch in _stream.Batches.Where(batch => !Cluster.Changes.IsReadable(batch)))
        {
            SendToAll(batch);
        }
    }

    private Branch Begin(ref Lot lot)
    {
        Topic topic = lot.Below(4) == 0 ? Cluster.Combined!.HonestTopic : Cluster.Combined!.HostileTopic;
        ulong counter = CounterNow - (ulong)lot.Of([0, 86_400_000]);
        return new Branch(new StreamHeader(Cluster.Cluster, Key, topic, new Incarnation(counter, lot.Bits())), Sides.Both);
    }

    private void Hide(Branch stream)
    {
        _hasHidden = true;
        VerifiedBatch other = (stream with { Batches = [.. stream.Batches] }).Extend(Cluster, this, [1]);
        VerifiedBatch hidden = stream.Extend(Cluster, this, [2]);
        Cluster.Conspiracy.KeepSecret(hidden.Reference);
        Cluster.Combined!.Hoard.Hidden = hidden;

        Membership members = Cluster.MembersOf(Cluster.Operators.Newest.Epoch.Value)!;
        int[] correct = [.. members.Members.Where(member => !Cluster.All[member].IsByzantine)];
        int needed = members.Quorum - (members.Count - correct.Length);
        foreach ((int place, int witness) in correct.Index())
        {
            Send(witness, FrameOf(place < needed ? hidden : other));
        }
    }
}
