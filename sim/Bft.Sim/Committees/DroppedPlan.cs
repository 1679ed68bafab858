using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>A proposal that some operators approve and then drop. They delete its newcomer, cancel it, or let it expire.</summary>
internal sealed class DroppedPlan
{
    private const int Variant = 5;
    private const long Millisecond = 1_000_000;

    private readonly SimulatedCluster _cluster;
    private readonly Dictionary<int, ApprovalTerms> _terms = []; // of the members that approve
    private readonly int[] _cancellers;
    private readonly bool _deletes;
    private readonly bool _isCancelledByAll;
    private readonly long _dropAt;
    private readonly long _showAt;
    private readonly long _endAt;
    private WitnessParty? _deleted;
    private bool _isDropped;

    public DroppedPlan(SimulatedCluster cluster, CommitteeSurvey survey, ref Lot lot)
    {
        _cluster = cluster;
        Proposal = Votes.Propose(cluster.Schedule.ChangeAfter(survey.Committee, Variant), survey.NextAttempt);
        Membership members = cluster.MembersOf(survey.Committee.Epoch.Value)!;
        int[] honest = [.. members.Members.Where(member => !cluster.All[member].IsByzantine)];
        long lifetime = lot.Between(200, 1_500);
        _dropAt = cluster.Now + (lifetime * Millisecond);
        _showAt = lot.Below(4) == 0 ? _dropAt - (lot.Between(0, 300) * Millisecond) : _dropAt + (lot.Between(0, 800) * Millisecond);
        _endAt = _dropAt + (lot.Between(1_000, 2_500) * Millisecond);
        _deletes = cluster.Plan.ChecksReadiness && cluster.Schedule.JoinersAfter(survey.Committee.Epoch.Value).Any() && lot.Below(3) > 0;
        int way = lot.Below(_deletes ? 6 : 3); // above 2, the newcomer is deleted and nothing else is done

        // Just so many approve that the Byzantine members can complete the quorum whenever they like.
        int first = lot.Below(honest.Length);
        foreach (int member in honest.Skip(first).Concat(honest).Take(members.Quorum - Math.Max(1, members.Count - honest.Length)))
        {
            _terms[member] = new ApprovalTerms(cluster.All[member].ClockMs + (way == 0 ? lifetime : ApprovalTerms.DefaultLifetimeMs));
        }

        _isCancelledByAll = way == 1;
        _cancellers = way == 1 ? honest : way == 2 ? [.. _terms.Keys.Order()] : [];
    }

    public Votes Proposal { get; }

    /// <summary>Whether the Byzantine members still keep their approvals to themselves.</summary>
    public bool IsWithheld => _cluster.Now < _showAt;

    public CommitteeMessage? CommandFor(WitnessParty member) =>
        _isDropped && _cancellers.Contains(member.Identity) ? new CancelRequest(Proposal)
        : !_isDropped && _terms.TryGetValue(member.Identity, out ApprovalTerms? terms) ? new ApprovalRequest(Proposal) { Terms = terms }
        : null;

    /// <summary>Returns true when the operators are done with this plan.</summary>
    public bool Step(CommitteeSurvey survey, ref Lot lot)
    {
        if (!_isDropped && _cluster.Now >= _dropAt)
        {
            _isDropped = true;
            _cluster.Simulation.Probe("proposal dropped (E2)");
            DeleteNewcomer(survey.Committee.Epoch.Value, ref lot);
        }

        bool isDead = survey.FateOf(Proposal) == ProposalFate.Dead;
        if (isDead)
        {
            _cluster.VoteCheck?.OnCalledDead(Proposal);
        }

        // When all correct operators cancel in time, they must be told that the proposal is dead, whatever the others do.
        return _cluster.Now >= _endAt && (isDead || !_isCancelledByAll || IsConfirmed(survey));
    }

    /// <summary>Tells whether a member that follows the protocol has reported its confirmation.</summary>
    public bool IsConfirmed(CommitteeSurvey survey) =>
        survey.BoundTo(Proposal.Change) is var bound && _cluster.Witnesses.Any(witness => !witness.IsByzantine && bound.Contains(witness.Index));

    /// <summary>The schedule needs the newcomer for the change that follows, so it comes back.</summary>
    public void End()
    {
        if (_deleted is { } newcomer)
        {
            _deleted = null;
            _cluster.VoteCheck?.OnNewcomerBack();
            newcomer.IsGone = false;
            newcomer.Start();
        }
    }

    private void DeleteNewcomer(uint epoch, ref Lot lot)
    {
        _deleted = !_deletes ? null : _cluster.Witnesses.FirstOrDefault(witness =>
            _cluster.Schedule.JoinersAfter(epoch).Contains(witness.Identity) && witness is { IsByzantine: false, IsUp: true, IsGone: false });
        if (_deleted is { } newcomer)
        {
            _cluster.VoteCheck?.OnNewcomerDeleted(Proposal);
            newcomer.IsGone = true;
            newcomer.Crash(isPowerCut: false, ref lot, "deleted, as its proposal is dropped");
        }
    }
}
