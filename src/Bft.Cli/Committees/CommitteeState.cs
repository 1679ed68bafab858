using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>What the witnesses' answers say together about the committee.</summary>
internal sealed class CommitteeState(ClusterFile cluster, CommitteeAnswer[] answers)
{
    public ClusterFile Cluster => cluster;

    public Committee Committee => cluster.Committee;

    public IReadOnlyList<CommitteeAnswer> Answers => answers;

    public IEnumerable<CommitteeAnswer> Members => With(WitnessStanding.Member);

    public IEnumerable<CommitteeAnswer> Leavers => With(WitnessStanding.Leaver);

    /// <summary>The verified votes on the next change, each kind, attempt and change once, the highest attempt first.</summary>
    public IReadOnlyList<Votes> Votes => field ??=
    [
        .. Reports.SelectMany(VerifiedVotesOf)
            .GroupBy(votes => (votes.Attempt, votes.Change.Digest, votes.Kind))
            .OrderByDescending(same => same.Key)
            .Select(same => same.First() with
            {
                Signatures = [.. same.SelectMany(votes => votes.Signatures).DistinctBy(vote => vote.Witness).OrderBy(vote => vote.Witness)],
            }),
    ];

    /// <summary>The change that a new proposal must repeat, if any.</summary>
    public CommitteeChange? Binding => Attempts.Binding(Reports.Select(VerifiedVotesOf), Committee.Size);

    /// <summary>The number of batches that f + 1 members store.</summary>
    public long StoredBatches => Committee.Size.HighestCredible(Reports.Select(report => report.StoredBatches));

    public int TakenOver => Reports.Count(report => report.TakenOver == Committee.Epoch);

    /// <summary>Whether no approved change is pending, the members that answer have taken over, and no leaver is needed.</summary>
    public bool IsSettled => Votes.All(votes => votes.Signatures.Count < Committee.Size.Quorum) && TakenOver >= Committee.Size.Responsive
        && Members.All(member => member.Report is null || member.Report.TakenOver == Committee.Epoch) && Leavers.All(MaySwitchOff);

    private IEnumerable<CommitteeReport> Reports =>
        Members.Select(member => member.Report).OfType<CommitteeReport>().Where(report => report.Epoch == Committee.Epoch);

    public int ReleasesOf(CommitteeAnswer leaver) => Reports.Count(report => report.Released.Contains(leaver.Witness.Index));

    /// <summary>E11: a leaver that does not answer cannot be released, and counts as a fault of the old committee.</summary>
    public bool MaySwitchOff(CommitteeAnswer leaver) => (leaver.Report is null ? TakenOver : ReleasesOf(leaver)) >= Committee.Size.Responsive;

    /// <exception cref="CommandException">Fewer than a quorum of members gave a report.</exception>
    public void RequireQuorum()
    {
        int answering = Members.Count(member => member.Report is not null);
        if (answering < Committee.Size.Quorum)
        {
            RequireNoneTooOld(Members);
            ExitCode code = Members.Count(member => member.IsRefusal) >= Committee.Size.OneCorrect ? ExitCode.Invalid
                : answering == 0 ? ExitCode.Unreachable
                : ExitCode.UnderQuorum;
            throw new CommandException(code, string.Join("\n  ", Members.Where(member => member.Report is null).Select(ProblemOf)
                .Prepend($"{answering} of {Committee.Size.Count} members of epoch {Committee.Epoch.Value} answered, but a quorum is {Committee.Size.Quorum}.")))
            {
                HasLines = true,
            };
        }
    }

    /// <exception cref="CommandException">One of these witnesses could not follow a change.</exception>
    public static void RequireNoneTooOld(IEnumerable<CommitteeAnswer> witnesses)
    {
        if (witnesses.Where(answer => answer.IsTooOld).Select(answer => answer.Witness.Index).Distinct().ToArray() is [_, ..] old)
        {
            throw new CommandException(ExitCode.Invalid, $"witness {string.Join(", ", old)} is too old to follow a change of committee. Upgrade it first.");
        }
    }

    public static string ProblemOf(CommitteeAnswer answer) =>
        $"Witness {answer.Witness.Index} ({answer.Witness.Address.Authority}): {WitnessWatch.Sentence(answer.Problem ?? "no answer")}";

    private IEnumerable<Votes> VerifiedVotesOf(CommitteeReport report) =>
        report.Votes.Where(votes => votes.Signatures.Count > 0 && votes.TryVerify(Committee, RememberedSignatures.Instance, out _, out _));

    private IEnumerable<CommitteeAnswer> With(WitnessStanding standing) => answers.Where(answer => cluster.StandingOf(answer.Witness.Index) == standing);
}
