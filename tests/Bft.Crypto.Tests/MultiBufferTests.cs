using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Bft.Crypto.MultiBuffer;

namespace Bft.Crypto.Tests;

/// <summary>Every kernel that this processor has, and the choice among them, gives the framework's digests.</summary>
public sealed class MultiBufferTests
{
    private static readonly byte[] Data = RandomBytes(256 * 1024);

    private static readonly MultiHash[] Linked = OutsideProgram.IsOnPath("cc") && OperatingSystem.IsLinux()
        && RuntimeInformation.ProcessArchitecture == Architecture.X64 ? CompileLinkedKernels() : [];

    private static readonly MultiHash[] Kernels = [.. MultiHash.Supported, .. Linked];

    [ProgramFact("cc")]
    public void The_native_program_has_the_same_kernels() =>
        Assert.Equal(MultiHash.Supported.Select(hash => hash.Name), Linked.Select(hash => hash.Name));

    /// <summary>The quick tier has no C compiler, so it checks only the other kernels.</summary>
    [ProgramFact("cc")]
    public void The_kernels_of_the_native_program_match_too()
    {
        All_lengths_around_block_boundaries_match_alone_and_among_equals();
        Neighbouring_lengths_end_in_different_blocks();
        Seeded_random_pieces_of_unequal_length_match();
        A_leaf_outside_the_data_is_refused();
    }

    [Fact]
    public void All_lengths_around_block_boundaries_match_alone_and_among_equals()
    {
        foreach (int length in Enumerable.Range(0, 330).Concat(Enumerable.Range(16_384 - 80, 160)))
        {
            Check([^length..]);
            Check([.. Enumerable.Range(0, 17).Select(i => i..(i + length))]);
        }
    }

    [Fact]
    public void Neighbouring_lengths_end_in_different_blocks()
    {
        for (int first = 0; first < 200; first++)
        {
            Check([.. Enumerable.Range(0, 16).Select(i => (3 * i)..((3 * i) + first + i))]);
        }
    }

    [Fact]
    public void Seeded_random_pieces_of_unequal_length_match()
    {
        Random random = new(1);
        for (int round = 0; round < 200; round++)
        {
            Check([.. Enumerable.Range(0, random.Next(50)).Select(_ =>
            {
                int length = random.Next(1 << random.Next(1, 17));
                int offset = random.Next(Data.Length - length + 1);
                return offset..(offset + length);
            })]);
        }
    }

    [Fact]
    public void A_long_piece_among_short_ones_does_not_occupy_the_lanes()
    {
        List<int> inLanes = [];
        MultiHash hash = new("recording", 4, (_, _, pieces, _) => inLanes.AddRange(pieces.ToArray().Select(piece => piece.Index)))
        {
            BreakEven = 2.5,
        };
        Digest[] digests = new Digest[6];

        hash.Hash(0, Data, [0..1000, 0..100_000, 0..1000, 0..1000, 0..1000, 0..1000], digests);

        Assert.Equal([0, 2, 3, 4], inLanes);
        Assert.Equal(Merkle.LeafHash(Data.AsSpan(..100_000)), digests[1]);
        Assert.Equal(Merkle.LeafHash(Data.AsSpan(..1000)), digests[5]);
    }

    [Fact]
    public void A_leaf_outside_the_data_is_refused()
    {
        Range[] leaves = [.. Enumerable.Repeat(..20_000, 15), 1..(Data.Length + 1)];

        Assert.Throws<ArgumentOutOfRangeException>(() => Merkle.LeafHashes(Data, leaves, new Digest[16]));
    }

    private static void Check(Range[] ranges)
    {
        Digest[] expected = [.. ranges.Select(range => new Digest(SHA256.HashData([0, .. Data.AsSpan(range)])))];
        Digest[] chosen = new Digest[ranges.Length];
        Merkle.LeafHashes(Data, ranges, chosen);
        Assert.Equal(expected, chosen);
        foreach (MultiHash hash in Kernels.SelectMany(hash => new[] { hash, hash with { BreakEven = 4 } }))
        {
            Digest[] digests = new Digest[ranges.Length];
            hash.Hash(0, Data, ranges, digests);
            Assert.Equal(expected, digests);
        }
    }

    private static byte[] RandomBytes(int length)
    {
        byte[] bytes = new byte[length];
        new Random(7).NextBytes(bytes);
        return bytes;
    }

    private static MultiHash[] CompileLinkedKernels()
    {
        string source = Path.Combine(AppContext.BaseDirectory, "sha256.c");
        string library = Path.Combine(AppContext.BaseDirectory, $"lib{LinkedKernels.Library}.so");
        Assert.Null(OutsideProgram.ErrorOf("cc", "-O2", "-Wall", "-Wextra", "-Werror", "-fPIC", "-shared", source, "-o", library));
        return LinkedKernels.Supported;
    }
}
