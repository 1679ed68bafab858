using System.Globalization;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Says what can still become of a proposal, and what its vote waits for.</summary>
internal sealed class FateView(CommitteeSurvey survey, Votes proposal)
{
    public ProposalFate Fate { get; } = survey.FateOf(proposal);

    public string JsonName => Fate switch
    {
        ProposalFate.Dead => "dead",
        ProposalFate.Irrevocable => "irrevocable",
        ProposalFate.Confirmed => "confirmed",
        _ => "open",
    };

    /// <summary>E3: the members that are bound to the change, or may be. A later change may need them, and so may have to finish this one.</summary>
    public WitnessSet NotRefusing => new(survey.Committee.Set.Bits & ~survey.Refusing(proposal).Bits);

    public string Verdict => Fate switch
    {
        ProposalFate.Dead when NotRefusing.Count > 0 => $"The proposal is dead. It can never take effect. But witness {ListOf(NotRefusing)} may have "
            + "confirmed it, and would then approve no other change. Keep its new witnesses and keys until another change has taken effect.",
        ProposalFate.Dead => "The proposal is dead. It can never take effect.",
        ProposalFate.Irrevocable => $"Witness {Bound} confirmed the change, so it cannot be cancelled and may take effect at any time. Keep its new "
            + "witnesses and keys. If it has stalled, finish it with `bft committee propose --repeat`.",
        ProposalFate.Confirmed => $"Witness {Bound} confirmed the change, so it may still take effect. {Needed}",
        _ => $"The proposal is not dead yet. {Needed}",
    };

    private string Bound => ListOf(survey.BoundTo(proposal.Change));

    private string Needed => $"{survey.Refusing(proposal).Count} of the {survey.Committee.Size.Quorum} members that are needed have ended it. "
        + "Keep its new witnesses and keys until more operators have cancelled it.";

    public static DateTimeOffset TimeOf(ApprovalTerms terms) => DateTimeOffset.FromUnixTimeMilliseconds(terms.ExpiresAtMs);

    public static string TextOf(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);

    public static IEnumerable<WitnessIndex> MembersOf(WitnessSet set) =>
        Enumerable.Range(0, CommitteeSize.Max).Select(index => new WitnessIndex(index)).Where(set.Contains);

    /// <summary>Returns the lines for `bft committee status`. Each member speaks only for itself.</summary>
    public IEnumerable<string> Lines()
    {
        if (Fate != ProposalFate.Dead)
        {
            foreach (IGrouping<string?, WitnessIndex> same in survey.Committee.Members
                .GroupBy(StateOf, StringComparer.Ordinal).Where(same => same.Key is not null))
            {
                yield return $"Witness {string.Join(", ", same)}: {same.Key}";
            }
        }

        if (Fate != ProposalFate.Open || survey.Refusing(proposal).Count > 0)
        {
            yield return Verdict;
        }
    }

    private static string ListOf(WitnessSet set) => string.Join(", ", MembersOf(set));

    private string? StateOf(WitnessIndex member) => survey.VoterOf(member) switch
    {
        null => null,
        { } voter when voter.EndedAttempt >= proposal.Attempt => "this attempt was cancelled, has expired or was replaced.",
        { } voter when voter.TermsOf(proposal) is { } terms => $"the {(terms.IsUrgent ? "urgent " : "")}approval expires at {TextOf(TimeOf(terms))}."
            + (voter.Unready.Count > 0 ? $" The confirmation waits, because witness {ListOf(voter.Unready)} is not ready." : ""),
        _ => null,
    };
}
