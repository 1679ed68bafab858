using System.Diagnostics;

namespace Bft.Crypto.MultiBuffer;

/// <summary>Times the widest kernel against the framework, once for the process.</summary>
/// <remarks>
/// The processor's flags cannot decide it. With the SHA extensions either can win, and the framework's library can be
/// told not to use them.
/// </remarks>
internal static class HashChoice
{
    private const int PieceBytes = 8 * 1024;
    private const int Trials = 12;

    /// <summary>The kernel must win by this factor, because the measurement is short.</summary>
    private const double Margin = 1.1;

    // An explicit constructor delays the measurement until the first use.
#pragma warning disable CA1810
    static HashChoice() => Best = MultiHash.Supported.FirstOrDefault() is { } widest ? Measure(widest) : null;
#pragma warning restore CA1810

    /// <summary>The kernel with its break-even point, or null if the framework is always faster.</summary>
    public static MultiHash? Best { get; }

#pragma warning disable RS0030 // The clock chooses between ways to the same digests, so no result depends on it.
    private static MultiHash? Measure(MultiHash hash)
    {
        byte[] data = new byte[PieceBytes];
        Piece[] pieces = [.. Enumerable.Range(0, hash.Lanes).Select(lane => new Piece(lane, 0, PieceBytes))];
        Digest[] digests = new Digest[hash.Lanes];

        // The fastest trial counts, because other processes can only make one slower.
        (long kernel, long framework) = (long.MaxValue, long.MaxValue);
        for (int trial = 0; trial < Trials; trial++)
        {
            long begun = Stopwatch.GetTimestamp();
            hash.Kernel(0, data, pieces, digests);
            long between = Stopwatch.GetTimestamp();
            Sha256.Hash(0, data);
            Sha256.Hash(0, data);
            framework = Math.Min(framework, Stopwatch.GetTimestamp() - between);
            kernel = Math.Min(kernel, between - begun);
        }

        double breakEven = Margin * kernel / (framework / 2.0);
        return breakEven < hash.Lanes ? hash with { BreakEven = breakEven } : null;
    }
#pragma warning restore RS0030
}
