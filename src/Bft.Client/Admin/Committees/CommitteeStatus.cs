using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>The witnesses' answers about the committee at one moment, and the reasons for those that are missing.</summary>
public sealed class CommitteeStatus
{
    internal CommitteeStatus(ClusterFile cluster, CommitteeAnswer[] answers) =>
        (Cluster, Answers, Survey) = (cluster, answers, CommitteeAnswer.SurveyOf(cluster.Committee, answers));

    /// <summary>The settings, with the newest committee.</summary>
    public ClusterFile Cluster { get; }

    /// <summary>The newest committee.</summary>
    public Committee Committee => Cluster.Committee;

    /// <summary>The answer of each member, follower and leaver.</summary>
    public IReadOnlyList<CommitteeAnswer> Answers { get; }

    /// <summary>What the answers say together about the vote and the take-over.</summary>
    public CommitteeSurvey Survey { get; }

    /// <summary>The answers of the members.</summary>
    public IEnumerable<CommitteeAnswer> Members =>
        Answers.Where(answer => Cluster.StandingOf(answer.Witness.Index) == WitnessStanding.Member);

    /// <summary>Returns the first digits of a change's digest, which operators compare.</summary>
    public static string IdOf(CommitteeChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        return change.Digest.ToString()[..32];
    }

    /// <summary>Makes sure that enough members answered for this status to be relied on.</summary>
    /// <exception cref="CommitteeException">Fewer than a quorum of members gave a report.</exception>
    public void RequireQuorum()
    {
        int answering = Members.Count(member => member.Report is not null);
        CommitteeSize size = Committee.Size;
        if (answering < size.Quorum)
        {
            throw new CommitteeException(
                Members.Count(member => member.IsRefusal) >= size.OneCorrect ? CommitteeFailure.Refused
                    : answering == 0 ? CommitteeFailure.Unreachable
                    : CommitteeFailure.NoQuorum,
                [
                    $"{answering} of {size.Count} members of epoch {Committee.Epoch.Value} answered, but a quorum is {size.Quorum}.",
                    .. Members.Where(member => member.Report is null).Select(member => member.DescribeProblem()),
                ]);
        }
    }

    /// <summary>Returns a proposal for the operators to approve. It signs nothing.</summary>
    /// <param name="change">From a <see cref="CommitteeChangeBuilder"/>, or <see cref="CommitteeSurvey.Repeatable"/>.</param>
    /// <exception cref="CommitteeException">Too few members answered, or they must finish another change first.</exception>
    public Votes Propose(CommitteeChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        RequireQuorum();
        return Survey.Binding is { } binding && binding.Digest != change.Digest
            ? throw new CommitteeException(CommitteeFailure.Refused, $"members have confirmed the change {IdOf(binding)}, which must be "
                + "finished first. If it has stalled, use `bft committee propose --repeat`.")
            : Votes.Propose(change, Survey.NextAttempt);
    }

    /// <exception cref="CommitteeException">The proposal has taken effect, or cannot follow the committee.</exception>
    internal void RequireCancellable(Votes proposal)
    {
        CommitteeChange change = proposal.Change;
        string? why = Committee.At(change.Epoch)?.Change?.Digest == change.Digest
            ? $"the change {IdOf(change)} has taken effect, so it cannot be cancelled. Undo it with a further change."
            : change.WhyNotAfter(Committee);
        if (why is not null)
        {
            throw new CommitteeException(CommitteeFailure.Refused, why);
        }
    }
}
