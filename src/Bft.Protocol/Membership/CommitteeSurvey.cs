using Bft.Crypto;

namespace Bft.Protocol.Membership;

/// <summary>E3: what can still become of a proposal.</summary>
public enum ProposalFate
{
    /// <summary>No member says that it has confirmed the change, and fewer than a quorum have ended the attempt.</summary>
    Open,

    /// <summary>Some member has confirmed the change. It may take effect, unless a quorum of the others end the attempt.</summary>
    Confirmed,

    /// <summary>So many members have confirmed the change that the others are no quorum. It must be finished.</summary>
    Irrevocable,

    /// <summary>The change can never take effect by this attempt or a lower one.</summary>
    Dead,
}

/// <summary>What the witnesses' reports say together about the vote and the take-over. Up to f of the members may lie.</summary>
public sealed class CommitteeSurvey
{
    private readonly IReadOnlyDictionary<WitnessIndex, CommitteeReport> _answers;
    private readonly ISignatureScheme _scheme;
    private readonly (WitnessIndex Member, CommitteeReport Report)[] _members;

    /// <param name="committee">The newest committee.</param>
    /// <param name="reports">The report of each member, follower and leaver that has answered.</param>
    /// <param name="scheme">Verifies the votes in the reports.</param>
    public CommitteeSurvey(Committee committee, IReadOnlyDictionary<WitnessIndex, CommitteeReport> reports, ISignatureScheme scheme)
    {
        ArgumentNullException.ThrowIfNull(committee);
        ArgumentNullException.ThrowIfNull(reports);
        (Committee, _answers, _scheme) = (committee, reports, scheme);
        _members = [.. committee.Members.Where(member => reports.GetValueOrDefault(member)?.Epoch == committee.Epoch)
            .Select(member => (member, reports[member]))];
    }

    public Committee Committee { get; }

    /// <summary>The verified votes on the next change, each kind, attempt and change once, the highest attempt first.</summary>
    public IReadOnlyList<Votes> Votes => field ??=
    [
        .. Held.SelectMany(held => held)
            .GroupBy(votes => (votes.Attempt, votes.Change.Digest, votes.Kind))
            .OrderByDescending(same => same.Key)
            .Select(same => same.First() with
            {
                Signatures = [.. same.SelectMany(votes => votes.Signatures).DistinctBy(vote => vote.Witness).OrderBy(vote => vote.Witness)],
            }),
    ];

    /// <summary>E2: the attempt for a new proposal.</summary>
    public uint NextAttempt => Attempts.Next(Held, [.. _members.Select(each => each.Report.Voter?.EndedAttempt ?? 0)], Size);

    /// <summary>E3: the latest change that a quorum has approved. Repeating it finishes a vote that has stalled.</summary>
    public CommitteeChange? Repeatable => Attempts.Binding(Held, Size);

    /// <summary>E3: the change that a new proposal must repeat, because no other could get a quorum.</summary>
    public CommitteeChange? Binding
    {
        get
        {
#if PLANTED
            if (Planted.Is("dropped-change-binds"))
            {
                return Repeatable;
            }
#endif
            return Repeatable is { } change && Size.Count - BoundTo(change).Count < Size.Quorum ? change : null;
        }
    }

    /// <summary>The number of batches that f + 1 members store.</summary>
    public long StoredBatches => Size.HighestCredible(_members.Select(each => each.Report.StoredBatches));

    /// <summary>The number of members that have taken over (E6).</summary>
    public int TakenOver => _members.Count(each => each.Report.TakenOver == Committee.Epoch);

    /// <summary>E11: the leavers that must keep running.</summary>
    public IReadOnlyList<WitnessIndex> NeededLeavers =>
        [.. Committee.Previous?.Members.Where(witness => !Committee.Set.Contains(witness) && !MaySwitchOff(witness)) ?? []];

    /// <summary>Whether no approved change is pending, the members that answer have taken over, and no leaver is needed.</summary>
    public bool IsSettled => Votes.All(votes => votes.Signatures.Count < Size.Quorum || FateOf(votes) == ProposalFate.Dead)
        && TakenOver >= Size.Responsive && NeededLeavers.Count == 0
        && Committee.Members.All(member => _answers.GetValueOrDefault(member) is not { } report || report.TakenOver == Committee.Epoch);

    private CommitteeSize Size => Committee.Size;

    /// <summary>The genuine votes in each member's report.</summary>
    private Votes[][] Held => field ??=
    [
        .. _members.Select(each => each.Report.Votes.Select(votes => votes.KeepValid(Committee, _scheme, out _)?.Votes).OfType<Votes>().ToArray()),
    ];

    /// <summary>E11: returns the number of members that have released a leaver.</summary>
    public int ReleasesOf(WitnessIndex leaver) => _members.Count(each => each.Report.Released.Contains(leaver));

    /// <summary>E11: tells whether n − f members have released a leaver. One that does not answer counts as a fault of the old committee.</summary>
    public bool MaySwitchOff(WitnessIndex leaver)
    {
#if PLANTED
        if (Planted.Is("leaver-off-early"))
        {
            return ReleasesOf(leaver) > 0;
        }
#endif
        return (_answers.ContainsKey(leaver) ? ReleasesOf(leaver) : TakenOver) >= Size.Responsive;
    }

    /// <summary>E3: returns the members that have confirmed a change and are still bound to it.</summary>
    public WitnessSet BoundTo(CommitteeChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        return SetOf(Committee.Members.Where(member => (VoterOf(member) is { } voter ? voter.BoundTo : LastConfirmedBy(member)) == change.Digest));
    }

    /// <summary>E3: returns the members that have ended a proposal's attempt, and are not bound to its change.</summary>
    public WitnessSet Refusing(Votes proposal)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        WitnessSet bound = BoundTo(proposal.Change);
        return SetOf(Committee.Members.Where(member => VoterOf(member)?.EndedAttempt >= proposal.Attempt && !bound.Contains(member)));
    }

    /// <summary>E3: says what can still become of a proposal for the next epoch.</summary>
    /// <remarks>A quorum that refuses shares a correct member with every quorum that could confirm.</remarks>
    public ProposalFate FateOf(Votes proposal)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        int bound = BoundTo(proposal.Change).Count;
        return Refusing(proposal).Count >= Size.Quorum ? ProposalFate.Dead
            : Size.Count - bound < Size.Quorum ? ProposalFate.Irrevocable
            : bound > 0 ? ProposalFate.Confirmed
            : ProposalFate.Open;
    }

    /// <summary>Returns what a member says about its own vote, or null if it has not answered.</summary>
    internal VoterState? VoterOf(WitnessIndex member) => Array.Find(_members, each => each.Member == member).Report?.Voter;

    /// <summary>E4: judges the proposed members. Their reports must answer a <see cref="ReportRequest"/> for this proposal.</summary>
    /// <param name="proposal">A proposal for the next epoch.</param>
    /// <param name="earlierStoredBatches">
    /// <see cref="StoredBatches"/> of a survey that is at most a minute old. Under load, a newcomer may never reach the present number.
    /// </param>
    /// <exception cref="ArgumentException">The proposal cannot follow the committee.</exception>
    internal Readiness ReadinessOf(Votes proposal, long earlierStoredBatches = long.MaxValue)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        if (proposal.Change.WhyNotAfter(Committee) is { } why)
        {
            throw new ArgumentException(why, nameof(proposal));
        }

        return new Readiness(Committee, proposal.Change, Math.Min(StoredBatches, earlierStoredBatches), member =>
            _answers.GetValueOrDefault(member.Index) is { } report
                ? (report.Votes.Any(votes => votes.Kind == VoteKind.Possession
                    && (proposal with { Signatures = votes.Signatures }).ProvesPossession(member.Index, _scheme)), report.StoredBatches)
                : null);
    }

    private static WitnessSet SetOf(IEnumerable<WitnessIndex> members) => members.Aggregate(WitnessSet.Empty, (set, member) => set.With(member));

    private Digest? LastConfirmedBy(WitnessIndex member) =>
        Votes.FirstOrDefault(votes => votes.Kind == VoteKind.Confirmation && votes.Signatures.Any(vote => vote.Witness == member))?.Change.Digest;
}
