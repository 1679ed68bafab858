using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A Byzantine witness's lies in every field of votes, reports and readiness messages, with sizes up to and past each limit.</summary>
internal sealed class VoteLiar(SimulatedCluster cluster, WitnessParty witness)
{
    private const int FirstEntity = 224; // above the entities of CommitteeLiar
    private const int VotesMax = (2 * CommitteeSize.Max) + 1;
    private const int ExtensionBytesMax = 64 * 1024;
    private const int AddressLengthMax = 255;

    private uint _risingAttempt;

    /// <summary>It lies in so many of a million occasions.</summary>
    private int Ppm => field == 0 ? field = cluster.Simulation.Choices.Next(ChoiceStream.Adversary, Entity).Of([100_000, 500_000, 1_000_000]) : field;

    private int Entity => FirstEntity + witness.Id;

    private bool IsInVote => cluster.Operators.Proposals.Count > 0 && witness.Known.Epoch == cluster.Operators.Newest.Epoch;

    /// <summary>Returns the votes of all Byzantine members and those of others that it has seen, sometimes with forged ones.</summary>
    public Votes Collect(Votes what, ref Lot lot)
    {
        uint epoch = what.Change.Epoch.Value - 1;
        Membership members = cluster.MembersOf(epoch)!;
        IReadOnlyList<Votes> known = witness.Role.Report.Votes;
        IEnumerable<Votes> own = cluster.Schedule.Byzantine.Where(members.Contains)
            .Select(member => what.SignedBy(new WitnessIndex(member), cluster.Schedule.SignerOf(member, epoch)));
        IEnumerable<Votes> seen = known.Where(votes => (votes.Kind, votes.Attempt, votes.Change.Digest) == (what.Kind, what.Attempt, what.Change.Digest));
        IEnumerable<Votes> forged = lot.Below(12) switch
        {
            0 => members.Members.Select(member => what.SignedBy(new WitnessIndex(member), witness.Signer)),
            1 or 2 => known,
            3 => Enumerable.Range(0, CommitteeSize.Max).Select(index => what.SignedBy(new WitnessIndex(index), witness.Signer)),
            _ => [],
        };
        return what with
        {
            Signatures = [.. own.Concat(seen).Concat(forged).SelectMany(votes => votes.Signatures)
                .DistinctBy(vote => vote.Witness).OrderBy(vote => vote.Witness)],
        };
    }

    public void OnTick(IEnumerable<Connection> calls)
    {
        if (!IsInVote || !Lies(Ppm, "votes for anything", out Lot lot))
        {
            return;
        }

        CommitteeFrame frame = FrameOf(lot.Below(12) == 0
            ? new ReadinessQuestion(FalseVotes(ref lot), AnyTime(ref lot))
            : new VotesMessage(FalseVotes(VotesMax, ref lot)) { Voter = FalseVoter(ref lot) }, ref lot);
        foreach (Connection call in calls.Where(call => call.Kind == ChannelKind.Exchange))
        {
            if (lot.Below(2) == 0)
            {
                cluster.Network.Send(call, witness, frame);
            }
        }
    }

    /// <summary>Returns a false frame in place of one about the vote, or null to leave the frame alone.</summary>
    public CommitteeFrame? Bend(CommitteeFrame frame)
    {
        if (!IsInVote || !frame.TryParse(cluster.Cluster, out CommitteeMessage? message) || message is not (VotesMessage or ReadinessAnswer)
            || !Lies(Ppm, $"falsifies {message.GetType().Name}", out Lot lot))
        {
            return null;
        }

        return FrameOf((message, lot.Below(6)) switch
        {
            (VotesMessage votes, 0) => votes with { Votes = [.. votes.Votes, FalseVotes(ref lot)], Voter = null },
            (VotesMessage votes, _) => votes with { Votes = [.. votes.Votes.Skip(lot.Below(3))], Voter = FalseVoter(ref lot) },
            (ReadinessAnswer answer, 0) => answer with { Possession = FalseVotes(ref lot) },
            (ReadinessAnswer answer, 1) => answer with { AskedAtMs = AnyTime(ref lot) },
            (ReadinessAnswer answer, _) => answer with { StoredBatches = lot.Of([-1, 0, answer.StoredBatches + 1_000, long.MaxValue, long.MaxValue]) },
            _ => message,
        }, ref lot);
    }

    /// <summary>Returns what the operators get in place of a report, or null if that is malformed.</summary>
    public CommitteeReport? Bend(CommitteeReport report)
    {
        if (!IsInVote || !Lies(Ppm, "falsifies its report", out Lot lot))
        {
            return report;
        }

        CommitteeReport bent = new(
            lot.Below(8) == 0 ? AnyEpoch(ref lot) : report.Epoch, AnyEpoch(ref lot), new(lot.Bits()), new(lot.Bits()), lot.Of([0, 0, int.MaxValue, 7]),
            [.. report.Votes.Skip(lot.Below(3)), .. FalseVotes(VotesMax + 1, ref lot)])
        {
            StoredBatches = lot.Of([-1, 0, report.StoredBatches, long.MaxValue]),
            Refusal = new string('x', lot.Of([0, 0, 1_024, 1_025])),
            Voter = lot.Below(6) == 0 ? null : FalseVoter(ref lot),
        };
        return FrameOf(bent, ref lot).TryParse(cluster.Cluster, out CommitteeMessage? parsed) ? parsed as CommitteeReport : null;
    }

    /// <summary>Sometimes damages the bytes too, which reaches the counts and lengths that no encoder would write.</summary>
    private static CommitteeFrame FrameOf(CommitteeMessage message, ref Lot lot)
    {
        CommitteeFrame frame = CommitteeFrame.From(message);
        return lot.Below(60) switch
        {
            0 => frame with { Message = Flipped(frame.Message, ref lot) },
            1 => frame with { Message = frame.Message[..(1 + lot.Below(frame.Message.Length))] },
            2 or 3 => frame with { Extension = Flipped(frame.Extension, ref lot) },
            4 => frame with { Extension = new byte[lot.Of([1, frame.Extension.Length + 1, ExtensionBytesMax, ExtensionBytesMax + 1])] },
            _ => frame,
        };
    }

    private static byte[] Flipped(ReadOnlyMemory<byte> bytes, ref Lot lot)
    {
        byte[] flipped = bytes.IsEmpty ? [0] : bytes.ToArray();
        flipped[lot.Below(flipped.Length)] ^= (byte)(1 + lot.Below(255));
        return flipped;
    }

    /// <summary>Returns a few votes, good and bad together, and seldom as many as a message may hold, or one more.</summary>
    private Votes[] FalseVotes(int countMax, ref Lot lot)
    {
        Votes[] some = new Votes[lot.Of([1, 1, 2, 3])];
        for (int i = 0; i < some.Length; i++)
        {
            some[i] = FalseVotes(ref lot);
        }

        return lot.Below(200) > 0 ? some : [.. Enumerable.Range(0, countMax + lot.Below(2)).Select(i => some[i % some.Length])];
    }

    private Votes FalseVotes(ref Lot lot)
    {
        Votes proposal = AnyProposal(ref lot);
        Votes what = proposal with { Kind = lot.Below(3) == 0 ? VoteKind.Confirmation : VoteKind.Approval };
        if (cluster.Operators.Dropped is { IsWithheld: true } dropped && dropped.Proposal == proposal)
        {
            // Only its approval is of any use later, and a vote in a higher attempt would hide it.
            return what with { Kind = VoteKind.Approval, Signatures = [] };
        }

        return Collect(lot.Below(40) switch
        {
            0 or 1 => what with { Attempt = AnyAttempt(proposal, ref lot) },
            2 or 3 => what with { Attempt = proposal.Attempt + ++_risingAttempt },
            4 => what with { Kind = lot.Of([VoteKind.Possession, VoteKind.Possession, default, (VoteKind)4]) },
            5 => what with { Change = FalseChange(proposal.Change, ref lot) },
            _ => what,
        }, ref lot);
    }

    private CommitteeChange FalseChange(CommitteeChange change, ref Lot lot)
    {
        Committee present = witness.Known;
        CommitteeMember first = change.Members[0];
        IEnumerable<CommitteeMember> others = change.Members.Skip(1);
        return lot.Below(7) switch
        {
            0 => CommitteeChange.Create(present.Previous ?? present, change.Members),
            1 => CommitteeChange.Create(present, change.Members.Take(lot.Below(CommitteeSize.Min))),
            2 => CommitteeChange.Create(present, change.Members.Append(first)),
            3 => CommitteeChange.Create(present, others.Append(first with { Key = change.Members[1].Key })),
            4 => CommitteeChange.Create(present, others.Append(first with { Pin = change.Digest, Address = new string('a', AddressLengthMax) })),
            5 => CommitteeChange.Create(present, others.Append(first with { Index = new WitnessIndex(CommitteeSize.Max - 1) })),
            _ => CommitteeChange.Create(present, Enumerable.Range(0, CommitteeSize.Max).Select(index =>
                first with { Index = new WitnessIndex(index), Key = new PublicKey(Enumerable.Repeat((byte)index, PublicKey.Length).ToArray()) })),
        };
    }

    /// <summary>Mostly claims what would help it: that the proposal is urgent, lasts for ever, is cancelled, or is confirmed.</summary>
    private VoterState FalseVoter(ref Lot lot)
    {
        Votes proposal = AnyProposal(ref lot);
        return new VoterState
        {
            Epoch = lot.Below(10) == 0 ? AnyEpoch(ref lot) : witness.Known.Epoch,
            EndedAttempt = lot.Below(2) == 0 ? proposal.Attempt : AnyAttempt(proposal, ref lot),
            BoundTo = lot.Of<Digest?>([null, null, proposal.Change.Digest, cluster.Cluster.Digest]),
            ApprovedAttempt = lot.Below(10) == 0 ? AnyAttempt(proposal, ref lot) : proposal.Attempt,
            ApprovedChange = lot.Below(10) == 0 ? cluster.Cluster.Digest : proposal.Change.Digest,
            Terms = new ApprovalTerms(AnyTime(ref lot), lot.Below(10) > 0),
            Unready = new WitnessSet(lot.Bits()),
        };
    }

    private Votes AnyProposal(ref Lot lot)
    {
        IReadOnlyList<Votes> proposals = cluster.Operators.Proposals;
        return proposals[^(1 + lot.Below(Math.Min(6, proposals.Count)))];
    }

    /// <summary>Operators may lead by 100 attempts.</summary>
    private static uint AnyAttempt(Votes proposal, ref Lot lot) =>
        lot.Of([0u, proposal.Attempt + 1, proposal.Attempt + 99, proposal.Attempt + 100, proposal.Attempt + 101, uint.MaxValue]);

    private Epoch AnyEpoch(ref Lot lot) => new(lot.Of([0u, witness.Known.Epoch.Value, witness.Known.Epoch.Value + 1, uint.MaxValue]));

    private long AnyTime(ref Lot lot) => lot.Of([long.MinValue, 0, witness.ClockMs, witness.ClockMs + ApprovalTerms.LifetimeMaxMs, long.MaxValue]);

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
