using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>E1 to E3: each epoch has one change, correct members keep the rules of the vote, and every change comes about.</summary>
internal sealed class OneChain : Checker
{
    private readonly Dictionary<(uint Epoch, VoteKind Kind, uint Attempt, Digest Change), SortedSet<int>> _voters = [];
    private readonly Dictionary<(int Witness, uint Epoch), List<Votes>> _signed = [];
    private readonly Dictionary<(int Witness, uint Epoch, VoteKind Kind, uint Attempt), Digest> _shown = [];
    private readonly Dictionary<uint, Digest> _certifiable = [];

    public override string Name => "one-chain";

    public override bool IsSettled => Facts.AreChangesDone;

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (record is not VotesRecord { Votes: { Signatures: [var own] } vote } || own.Witness.Value != witness)
        {
            return;
        }

        uint epoch = vote.Change.Epoch.Value;
        _voters.TryAdd((epoch, vote.Kind, vote.Attempt, vote.Change.Digest), []);
        _voters[(epoch, vote.Kind, vote.Attempt, vote.Change.Digest)].Add(witness);
        if (Facts.IsCorrect(witness) && WhyForbidden(witness, vote) is { } why)
        {
            Fail($"{NameOf(witness)} signs the {vote.Kind} of a change to epoch {epoch} in attempt {vote.Attempt}, {why}.", witness);
        }
    }

    /// <summary>A vote binds from the moment when it leaves, because a crash may lose one that has not.</summary>
    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is CommitteeFrame committee && Facts.IsCorrect(from)
            && CommitteeMessage.TryParse(Facts.Cluster, committee.Message.Span, out CommitteeMessage? message) && message is VotesMessage all)
        {
            foreach (Votes vote in all.Votes.Where(votes => votes.Signatures.Any(one => one.Witness.Value == from)))
            {
                OnShown(from, vote);
            }
        }
    }

    public override void OnAdopted(int party, Committee committee)
    {
        for (Committee each = committee; each.Proof is { } proof; each = each.Previous!)
        {
            bool isCertified = HasQuorum(each.Epoch.Value, VoteKind.Confirmation, proof.Attempt, proof.Change.Digest);
#if PLANTED
            isCertified &= !Planted.Is("canary-one-chain");
#endif
            if (!isCertified)
            {
                Fail($"{NameOf(party)} adopts a change to epoch {each.Epoch.Value} that no quorum has confirmed (E1).", party);
            }

            OnCertifiable(proof.Change);
        }
    }

    public override void OnEnd()
    {
        if (!IsSettled)
        {
            Fail("The operators still wait for a change of committee, or for the release of a leaving witness (E3, E11).");
        }
    }

    private void OnShown(int witness, Votes vote)
    {
        uint epoch = vote.Change.Epoch.Value;
        if (_shown.TryAdd((witness, epoch, vote.Kind, vote.Attempt), vote.Change.Digest))
        {
            _signed.TryAdd((witness, epoch), []);
            _signed[(witness, epoch)].Add(vote);
        }

        int[] showing = [.. Facts.MembersOf(epoch - 1)!.Members.Where(member => _shown.GetValueOrDefault((member, epoch, vote.Kind, vote.Attempt)) == vote.Change.Digest)];
        if (vote.Kind == VoteKind.Confirmation && IsQuorum(epoch, showing))
        {
            OnCertifiable(vote.Change);
        }
    }

    private void OnCertifiable(CommitteeChange change)
    {
        if (!_certifiable.TryAdd(change.Epoch.Value, change.Digest) && _certifiable[change.Epoch.Value] != change.Digest)
        {
            Fail($"Two different changes to epoch {change.Epoch.Value} can be certified (E3).");
        }
    }

    private string? WhyForbidden(int witness, Votes vote)
    {
        (uint epoch, Digest change) = (vote.Change.Epoch.Value, vote.Change.Digest);
        List<Votes> earlier = _signed.GetValueOrDefault((witness, epoch)) ?? [];
        if (earlier.Exists(other => other.Attempt > vote.Attempt || (other.Attempt == vote.Attempt && other.Kind == vote.Kind && other.Change.Digest != change)))
        {
            return "after another vote in that attempt or a later one (E2)";
        }

        if (vote.Kind == VoteKind.Confirmation)
        {
            return HasQuorum(epoch, VoteKind.Approval, vote.Attempt, change) ? null : "without a quorum of approvals (E3)";
        }

        return earlier.Where(other => other.Kind == VoteKind.Confirmation).MaxBy(other => other.Attempt) is { } confirmed && confirmed.Change.Digest != change
            && !_voters.Keys.Any(key => key.Epoch == epoch && key.Attempt > confirmed.Attempt && key.Change != confirmed.Change.Digest
                && HasQuorum(epoch, VoteKind.Approval, key.Attempt, key.Change, without: key.Attempt == vote.Attempt ? witness : -1))
            ? "although it has confirmed another change (E3)"
            : null;
    }

    private bool HasQuorum(uint epoch, VoteKind kind, uint attempt, Digest change, int without = -1) =>
        IsQuorum(epoch, _voters.GetValueOrDefault((epoch, kind, attempt, change))?.Where(voter => voter != without) ?? []);

    /// <summary>Faulty members are taken to sign anything.</summary>
    private bool IsQuorum(uint epoch, IEnumerable<int> voters) =>
        Facts.MembersOf(epoch - 1) is { } members && members.Members.Count(member => !Facts.IsCorrect(member) || voters.Contains(member)) >= members.Quorum;
}
