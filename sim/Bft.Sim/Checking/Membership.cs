namespace Bft.Sim;

/// <summary>The members of one epoch, with the simulator's own arithmetic.</summary>
/// <param name="Members">Their indexes, ascending.</param>
internal sealed record Membership(IReadOnlyList<int> Members)
{
    public int Count => Members.Count;

    public int FaultyMax => (Count - 1) / 3;

    /// <summary>The fewest members of which any two sets share more than f.</summary>
    public int Quorum => ((Count + FaultyMax) / 2) + 1;

    public int Responsive => Count - FaultyMax;

    public bool Contains(int witness) => Members.Contains(witness);

    public int CountOf(IEnumerable<int> witnesses) => witnesses.Count(Contains);
}
