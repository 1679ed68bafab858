namespace Bft.Protocol.Membership;

/// <summary>E2: the numbering of the attempts to agree on one change.</summary>
internal static class Attempts
{
    /// <summary>An attempt may be this far above the common one. The limit keeps a bad proposal from using up the numbers.</summary>
    private const uint LeadMax = 100;

    /// <summary>Returns the attempt for a new proposal: above all that members have voted in, as far as that is allowed.</summary>
    /// <param name="known">The verified votes that the members hold.</param>
    /// <param name="size">The size of the committee that votes.</param>
    public static uint Next(IReadOnlyCollection<Votes> known, CommitteeSize size) => Above(known.Select(votes => votes.Attempt), Common(known, size));

    /// <summary>E3: returns the latest change that a quorum approved. Members may be bound to it; see <see cref="CommitteeSurvey.Binding"/>.</summary>
    /// <param name="held">The verified votes that each member holds.</param>
    /// <param name="size">The size of the committee that votes.</param>
    /// <remarks>A faulty member could show a quorum that it hides from the others, so f + 1 members must hold one that late.</remarks>
    public static CommitteeChange? Binding(IEnumerable<IEnumerable<Votes>> held, CommitteeSize size)
    {
        Votes[] latest = [.. held.Select(known => known.Where(votes => votes.Signatures.Count >= size.Quorum).MaxBy(votes => votes.Attempt)).OfType<Votes>()];
        uint attempt = size.HighestCredible(latest.Select(votes => votes.Attempt));
        return Array.Find(latest, votes => votes.Attempt == attempt)?.Change;
    }

    /// <summary>Returns the attempt for a new proposal, which also lies above the attempt that each member has ended.</summary>
    /// <param name="held">The verified votes that each member holds.</param>
    /// <param name="ended">The attempt that each member says it has ended.</param>
    /// <param name="size">The size of the committee that votes.</param>
    /// <remarks>
    /// A faulty member may tell the operators what it hides from the members, who would then refuse every proposal. So the lead
    /// counts from votes that a correct member holds and passes on, or from an attempt that n − f members have ended.
    /// </remarks>
    internal static uint Next(IReadOnlyCollection<Votes[]> held, IReadOnlyCollection<uint> ended, CommitteeSize size) => Above(
        held.SelectMany(known => known).Select(votes => votes.Attempt).Concat(ended),
        Math.Max(size.HighestCredible(held.Select(known => Common(known, size))), ended.OrderDescending().ElementAtOrDefault(size.Responsive - 1)));

    /// <summary>Returns the highest attempt that f + 1 members have reached.</summary>
    internal static uint Common(IEnumerable<Votes> known, CommitteeSize size) => size.HighestCredible(
        known.SelectMany(votes => votes.Signatures.Select(vote => (vote.Witness, votes.Attempt)))
            .GroupBy(vote => vote.Witness, (_, own) => own.Max(vote => vote.Attempt)));

    internal static uint HighestAllowed(uint common) => uint.CreateSaturating((ulong)common + LeadMax);

    private static uint Above(IEnumerable<uint> used, uint common) => 1 + used.Where(attempt => attempt < HighestAllowed(common)).DefaultIfEmpty().Max();
}
