using System.Runtime.Intrinsics.X86;

namespace Bft.Crypto.MultiBuffer;

/// <summary>Chooses between the widest kernel and the framework by the processor's features.</summary>
/// <remarks>Each break-even point lies above the measured one, so that a doubtful group goes to the framework.</remarks>
internal static class HashChoice
{
    private const int ExtendedFeatures = 7;
    private const int ShaBit = 1 << 29;

    /// <summary>The kernel with its break-even point, or null if the framework is always faster.</summary>
    public static MultiHash? Best { get; } = MultiHash.Supported is [var widest, ..]
        ? For(widest, hasShaExtensions: (X86Base.CpuId(ExtendedFeatures, 0).Ebx & ShaBit) != 0)
        : null;

    /// <summary>The framework uses the SHA extensions, and then only sixteen nearly full lanes are faster.</summary>
    private static MultiHash? For(MultiHash kernel, bool hasShaExtensions) => (kernel.Lanes, hasShaExtensions) switch
    {
        (16, true) => kernel with { BreakEven = 13 },
        (_, true) => null,
        _ => kernel with { BreakEven = 5 },
    };
}
