using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>Signs one root for all acks of a group commit. W9: none while the peers are asked, and none where an ack may be forgotten.</summary>
internal sealed class AckSigner(Roster roster, Recall recall)
{
    private readonly List<(StreamWitness Stream, AckStatement Statement)> _withheld = []; // bound: acks above stored tips

    /// <summary>Signs durable acks, as many under one root as may be, and tells them to their publishers and to all peers.</summary>
    /// <returns>The acks in the order of the statements; none when they may not be signed (yet).</returns>
    public List<VerifiedAck> Sign(List<(StreamWitness Stream, AckStatement Statement)> durable, Mark mark, WitnessEffects effects)
    {
        if (recall.IsAsking)
        {
            _withheld.AddRange(durable);
            return [];
        }

        List<VerifiedAck> all = new(durable.Count);
        foreach ((StreamWitness Stream, AckStatement Statement)[] part in durable.Where(ack => recall.MayAckIn(ack.Stream.Header)).Chunk(FormatLimits.AckLeavesMax))
        {
            VerifiedAck[] signed = Sign(part, mark);
            VerifiedAckRoot root = signed[0].Root;
            effects.PeerAcks.Add(new AckBundle(root.Statement, root.Signature, [.. signed.Select(ack => ack.Leaf)]));
            foreach (IGrouping<StreamHeader, VerifiedAck> own in signed.Zip(part).GroupBy(pair => pair.Second.Stream.Header!, pair => pair.First))
            {
                effects.PublisherAcks.Add(new PublisherAcks(own.Key, new AckBundle(root.Statement, root.Signature, [.. own.Select(ack => ack.Leaf)])));
            }

            all.AddRange(signed);
        }

        return all;
    }

    /// <summary>W9: all that was asked for is known: signs what was withheld, but for what was stored meanwhile.</summary>
    public List<VerifiedAck> SignWithheld(Mark mark, WitnessEffects effects)
    {
        List<VerifiedAck> signed = Sign([.. _withheld.Where(ack => ack.Stream.AckedAt(ack.Statement.Batch.Sequence)?.Reference == ack.Statement.Batch)], mark, effects);
        _withheld.Clear();
        return signed;
    }

    /// <summary>E5: the epoch is closed, so the acks that wait are not signed.</summary>
    public void DropWithheld() => _withheld.Clear();

    public void DropWithheld(Predicate<StreamHeader> isGone) => _withheld.RemoveAll(ack => isGone(ack.Stream.Header!));

    private VerifiedAck[] Sign((StreamWitness Stream, AckStatement Statement)[] claims, Mark mark)
    {
        Committee committee = roster.Committee;
        MerkleTree tree = new([.. claims.Select(claim => claim.Statement.LeafHash(committee.Cluster, committee.Epoch))]);
        AckRootStatement statement = new(committee.Cluster, committee.Epoch, roster.Self, recall.Run, mark, claims.Length, tree.Root);
        VerifiedAckRoot root = new(statement, statement.Sign(roster.Signer!));
        return [.. claims.Select((claim, index) => new VerifiedAck(root, new AckLeaf(claim.Statement, index, tree.PathOf(index))))];
    }
}
