namespace Bft.Bench.Peers;

/// <summary>Raises the number of messages in flight until a system gets slower.</summary>
/// <remarks>An overloaded system needs minutes for the backlog of a larger window, which would not be its best either.</remarks>
internal sealed class LoadSweep
{
    /// <summary>Smaller windows are cheap, and a dip among them must not hide a system's best rate.</summary>
    private const int AlwaysUpTo = 1000;

    /// <summary>A smaller loss may be noise.</summary>
    private const double SlowerBelow = 0.9;

    private double _best;

    public static IReadOnlyList<int> Windows { get; } = [1, 10, 100, 1000, 10_000, 100_000];

    /// <summary>Takes a window's rate, and returns whether larger windows are worth a try.</summary>
    public bool ContinuesAfter(int window, double perSecond)
    {
        _best = Math.Max(_best, perSecond);
        return window < AlwaysUpTo || perSecond > SlowerBelow * _best;
    }
}
