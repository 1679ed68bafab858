namespace Bft.Protocol.Membership;

/// <summary>The number of witnesses in a committee, and the vote counts that follow from it.</summary>
/// <remarks>
/// The only place where a threshold is computed. Two facts hold for every size, and CommitteeSizeTests checks them for all of them:
/// any two quorums share a correct witness (2·Quorum − Count &gt; FaultyMax), and the correct witnesses alone form a quorum.
/// </remarks>
public readonly record struct CommitteeSize
{
    /// <summary>The fewest witnesses that can tolerate one faulty witness.</summary>
    public const int Min = 4;

    /// <summary>The most witnesses. A set of witnesses must fit in the bits of one <c>ulong</c>.</summary>
    public const int Max = 64;

    private readonly int _count;

    /// <exception cref="ArgumentOutOfRangeException">The count is not in 4 … 64.</exception>
    public CommitteeSize(int count)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(count, Min);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, Max);
        _count = count;
    }

    /// <summary>Witnesses in the committee, n.</summary>
    /// <exception cref="InvalidOperationException">This is default(CommitteeSize).</exception>
    public int Count => _count != 0 ? _count : throw new InvalidOperationException("default(CommitteeSize) has no witness count.");

    /// <summary>How many witnesses may be faulty in any way: f = ⌊(n − 1) / 3⌋.</summary>
    public int FaultyMax => FaultyOf(Count);

    /// <summary>Votes that certify a batch: ⌊(n + f) / 2⌋ + 1, which is 2f + 1 when n = 3f + 1.</summary>
#if PLANTED
    public int Quorum => Crypto.Planted.Is("quorum-2f") ? 2 * FaultyMax : Crypto.Planted.Is("quorum-2f1") ? (2 * FaultyMax) + 1 : QuorumOf(Count);
#else
    public int Quorum => QuorumOf(Count);
#endif

    /// <summary>The smallest number of witnesses that must include a correct one: f + 1.</summary>
    public int OneCorrect => FaultyMax + 1;

    /// <summary>How many witnesses can be relied on to answer: n − f.</summary>
    public int Responsive => Count - FaultyMax;

    /// <summary>R9: returns the highest value that f + 1 claims reach, or the default value if there are fewer.</summary>
    /// <remarks>Given one claim from each of n − f witnesses, it lies between the claims of two correct ones.</remarks>
    public T? HighestCredible<T>(IEnumerable<T> claims) => claims.OrderDescending().ElementAtOrDefault(FaultyMax);

    /// <summary>R9: returns the lowest value that f + 1 claims do not exceed, or the default value if there are fewer.</summary>
    public T? LowestCredible<T>(IEnumerable<T> claims) => claims.Order().ElementAtOrDefault(FaultyMax);

    /// <summary>O1: orderers have the same thresholds, but may be fewer than <see cref="Min"/>.</summary>
    internal static int FaultyOf(int count) => (count - 1) / 3;

    internal static int QuorumOf(int count) => ((count + FaultyOf(count)) / 2) + 1;
}
