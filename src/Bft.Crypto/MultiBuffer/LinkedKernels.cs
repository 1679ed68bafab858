using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Bft.Crypto.MultiBuffer;

/// <summary>The kernels of sha256.c, which are linked into the native program.</summary>
/// <remarks>Native AOT emits AVX2 and AVX-512 only for a program that refuses to start without them.</remarks>
internal static unsafe partial class LinkedKernels
{
    public const string Library = "bft_sha256";

    private const string Switch = "Bft.Crypto.LinkedKernels";

    [FeatureSwitchDefinition(Switch)]
    public static bool ArePresent => AppContext.TryGetSwitch(Switch, out bool isOn) && isOn;

    /// <inheritdoc cref="MultiHash.Supported"/>
    public static MultiHash[] Supported => Array.FindAll<MultiHash>(
        [new("AVX-512", Wide.Lanes, LaneKernel<Wide>.Hash), new("AVX2", Narrow.Lanes, LaneKernel<Narrow>.Hash)],
        kernel => kernel.Lanes <= LanesMax());

    [LibraryImport(Library, EntryPoint = "bft_sha256_lanes")]
    private static partial int LanesMax();

    private readonly partial struct Wide : ICompression
    {
        public static int Lanes => 16;

        public static void Compress(uint* state, uint* words, byte** blocks) => Run(state, blocks, ICompression.RoundConstants);

        [LibraryImport(Library, EntryPoint = "bft_sha256_x16")]
        [SuppressGCTransition]
        private static partial void Run(uint* state, byte** blocks, ReadOnlySpan<uint> constants);
    }

    private readonly partial struct Narrow : ICompression
    {
        public static int Lanes => 8;

        public static void Compress(uint* state, uint* words, byte** blocks) => Run(state, blocks, ICompression.RoundConstants);

        [LibraryImport(Library, EntryPoint = "bft_sha256_x8")]
        [SuppressGCTransition]
        private static partial void Run(uint* state, byte** blocks, ReadOnlySpan<uint> constants);
    }
}
