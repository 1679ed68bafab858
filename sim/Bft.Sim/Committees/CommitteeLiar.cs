using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What a Byzantine witness does about changes of committee: false votes, chains, inventories and answers.</summary>
internal sealed class CommitteeLiar(SimulatedCluster cluster, WitnessParty witness)
{
    private const int FirstEntity = 192; // above the other entities of the stream
    private const int FalseVariant = 9;

    private readonly KeyThief _thief = new(cluster, witness);

    /// <summary>It lies in so many of a million occasions.</summary>
    private int Ppm => field == 0 ? field = cluster.Simulation.Choices.Next(ChoiceStream.Adversary, Entity).Of([100_000, 500_000, 1_000_000]) : field;

    private int Entity => FirstEntity + witness.Id;

    public bool Pretends() => Lies(Ppm / 2, "hides a change", out _);

    /// <summary>Sometimes returns a change that only the Byzantine members have confirmed.</summary>
    public ReadOnlyMemory<byte>? FalseChain(Committee known) =>
        known.Epoch.Value < cluster.Plan.Changes && Lies(Ppm / 20, "shows a change that has no quorum", out Lot lot)
            ? Padded(SignedByAll(new Votes(cluster.Schedule.ChangeAfter(known, FalseVariant), VoteKind.Confirmation, 1, [])), ref lot).Encode()
            : default(ReadOnlyMemory<byte>?);

    /// <summary>Returns the frame that leaves in place of this one, or null if none does.</summary>
    public IFrame? Bend(CommitteeFrame frame)
    {
        if (!CommitteeMessage.TryParse(cluster.Cluster, frame.Message.Span, out CommitteeMessage? message) || !Lies(Ppm, $"bends {message.GetType().Name}", out Lot lot))
        {
            return frame;
        }

        return message is InventoryPage page && lot.Below(5) > 0 ? CommitteeFrame.From(Bend(page, ref lot)) : null;
    }

    /// <summary>E8: sometimes confirms every batch of a question.</summary>
    public CommitteeFrame? FalseAnswer(IFrame frame) =>
        frame is CommitteeFrame asked && CommitteeMessage.TryParse(cluster.Cluster, asked.Message.Span, out CommitteeMessage? message)
        && message is BatchQuestion question && Lies(Ppm, "confirms whatever it is asked", out _)
            ? CommitteeFrame.From(new BatchAnswer(question.Batches))
            : null;

    public void OnTick(IEnumerable<Connection> calls)
    {
        IReadOnlyList<Votes> proposals = cluster.Operators.Proposals;
        if (proposals.Count > 0 && witness.Known.Epoch == cluster.Operators.Newest.Epoch && Lies(Ppm, "votes for anything", out Lot lot))
        {
            Votes proposal = proposals[^(1 + lot.Below(Math.Min(6, proposals.Count)))];
            Votes vote = proposal with { Kind = lot.Below(3) == 0 ? VoteKind.Confirmation : VoteKind.Approval, Attempt = lot.Below(10) == 0 ? uint.MaxValue : proposal.Attempt };
            CommitteeFrame frame = CommitteeFrame.From(new VotesMessage([Padded(SignedByAll(vote), ref lot)]));
            foreach (Connection call in calls.Where(call => call.Kind == ChannelKind.Exchange))
            {
                if (lot.Below(2) == 0)
                {
                    cluster.Network.Send(call, witness, frame);
                }
            }
        }

        _thief.OnTick(calls);
    }

    private InventoryPage Bend(InventoryPage page, ref Lot lot)
    {
        StreamHeader[] streams = [.. witness.Store.Streams.Select(log => log.Header)];
        StreamId stream = streams.Length > 0 && lot.Below(3) > 0 ? lot.Of(streams).Id : new StreamId(Sha256.Hash(BitConverter.GetBytes(lot.Bits())));
        BatchRef invented = new(stream, new Sequence((ulong)lot.Below(12)), Sha256.Hash(BitConverter.GetBytes(lot.Bits())));
        int hidden = lot.Below(3);
        return lot.Below(7) switch
        {
            0 => page with { Tips = [.. page.Tips, invented] },
            1 => page with { Open = [.. page.Open, invented] },
            2 => page with { Tips = [.. page.Tips.Skip(hidden)], Open = [.. page.Open.SkipLast(hidden)] },
            3 when streams.Length > 0 => page with { Retired = [.. page.Retired, lot.Of(streams)] },
            _ => page with { Tips = [], Open = [], Retired = [], TakenOver = page.From.Epoch },
        };
    }

    /// <summary>Returns the votes of all Byzantine members, with those of the others that this witness has seen.</summary>
    private Votes SignedByAll(Votes what)
    {
        uint epoch = what.Change.Epoch.Value - 1;
        IEnumerable<Votes> own = cluster.Schedule.Byzantine.Where(cluster.MembersOf(epoch)!.Contains)
            .Select(member => what.SignedBy(new WitnessIndex(member), cluster.Schedule.SignerOf(member, epoch)));
        IEnumerable<Votes> seen = witness.Role.Report.Votes.Where(votes => (votes.Kind, votes.Attempt, votes.Change.Digest) == (what.Kind, what.Attempt, what.Change.Digest));
        return what with { Signatures = [.. own.Concat(seen).SelectMany(votes => votes.Signatures).DistinctBy(vote => vote.Witness).OrderBy(vote => vote.Witness)] };
    }

    /// <summary>Sometimes forges the missing votes: with its own key, or from genuine votes of another kind or attempt.</summary>
    private Votes Padded(Votes votes, ref Lot lot)
    {
        int flaw = lot.Below(6);
        IEnumerable<(WitnessIndex Witness, Signature Signature)> forged = flaw switch
        {
            0 => cluster.MembersOf(votes.Change.Epoch.Value - 1)!.Members.SelectMany(member => votes.SignedBy(new WitnessIndex(member), witness.Signer).Signatures),
            1 => witness.Role.Report.Votes.SelectMany(other => other.Signatures),
            _ => [],
        };
        return votes with { Signatures = [.. votes.Signatures.Concat(forged).DistinctBy(vote => vote.Witness).OrderBy(vote => vote.Witness)] };
    }

    private bool Lies(int ppm, string what, out Lot lot)
    {
        if (!cluster.Simulation.Choices.Fault(ChoiceStream.Adversary, Entity, ppm, out lot))
        {
            return false;
        }

        cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} {what}");
        cluster.Simulation.Note(TraceKind.Attack, witness.Id, what);
        return true;
    }
}
