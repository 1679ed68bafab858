using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace Bft.Storage;

/// <summary>CRC-32C (RFC 3720, B.4): finds every flip of up to three bits in what a journal writes, and all but one in 2³² of worse.</summary>
/// <remarks>
/// A processor starts one CRC step per cycle but takes three for each, so long inputs go through three lanes at a time. The step is linear:
/// the state after a lane is the state before, moved over as many zeros, xor the lane's own from state zero.
/// </remarks>
internal struct Checksum()
{
    /// <summary>A lane fills a page, because the processor prefetches only one sequence of reads in each page.</summary>
    private const int LaneWords = 512;
    private static readonly uint[] OverLane = MakeOverLane();
    private uint _state = uint.MaxValue;

    public readonly uint Value => ~_state;

    public static uint Of(ReadOnlySpan<byte> bytes)
    {
        Checksum checksum = new();
        checksum.Add(bytes);
        return checksum.Value;
    }

    public void Add(ReadOnlySpan<byte> bytes)
    {
        uint state = _state;
        ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(bytes);
        for (; words.Length >= 3 * LaneWords; words = words[(3 * LaneWords)..])
        {
            (uint first, uint second, uint third) = StepLanes(state, words);
            state = MoveOverLane(MoveOverLane(first) ^ second) ^ third;
        }

        foreach (ulong word in words)
        {
            state = BitOperations.Crc32C(state, word);
        }

        foreach (byte rest in bytes[(bytes.Length & ~7)..])
        {
            state = BitOperations.Crc32C(state, rest);
        }

        _state = state;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (uint First, uint Second, uint Third) StepLanes(uint state, ReadOnlySpan<ulong> words)
    {
        ReadOnlySpan<ulong> first = words[..LaneWords];
        ReadOnlySpan<ulong> second = words.Slice(LaneWords, LaneWords);
        ReadOnlySpan<ulong> third = words.Slice(2 * LaneWords, LaneWords);

        // In the native program, BitOperations asks for the instruction at every step, which takes most of the time.
        if (Sse42.X64.IsSupported)
        {
            (ulong First, ulong Second, ulong Third) wide = (state, 0, 0);
            for (int word = 0; word < LaneWords; word++)
            {
                wide.First = Sse42.X64.Crc32(wide.First, first[word]);
                wide.Second = Sse42.X64.Crc32(wide.Second, second[word]);
                wide.Third = Sse42.X64.Crc32(wide.Third, third[word]);
            }

            return ((uint)wide.First, (uint)wide.Second, (uint)wide.Third);
        }

        (uint First, uint Second, uint Third) lanes = (state, 0, 0);
        for (int word = 0; word < LaneWords; word++)
        {
            lanes.First = BitOperations.Crc32C(lanes.First, first[word]);
            lanes.Second = BitOperations.Crc32C(lanes.Second, second[word]);
            lanes.Third = BitOperations.Crc32C(lanes.Third, third[word]);
        }

        return lanes;
    }

    private static uint MoveOverLane(uint state) =>
        OverLane[state & 0xFF] ^ OverLane[256 + ((state >> 8) & 0xFF)] ^ OverLane[512 + ((state >> 16) & 0xFF)] ^ OverLane[768 + (state >> 24)];

    /// <returns>For each byte of a state, at each of its four places, that state moved over a lane of zeros.</returns>
    private static uint[] MakeOverLane()
    {
        uint[] table = new uint[4 * 256];
        for (int entry = 0; entry < table.Length; entry++)
        {
            // The step is linear, so only single bits need to be moved. That keeps the start of a command short.
            int value = entry % 256;
            int lowest = value & -value;
            if (value != lowest)
            {
                table[entry] = table[entry - lowest] ^ table[entry - value + lowest];
                continue;
            }

            uint state = (uint)value << (8 * (entry / 256));
            for (int word = 0; word < LaneWords; word++)
            {
                state = BitOperations.Crc32C(state, 0UL);
            }

            table[entry] = state;
        }

        return table;
    }
}
