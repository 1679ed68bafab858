using Bft.Crypto;
using Bft.Protocol;

namespace Bft.Bench.Floors;

/// <summary>Hashes bytes in chunks, the way that Bft hashes a body.</summary>
internal static class BodyHash
{
    public static Digest[] Of(ReadOnlySpan<byte> body)
    {
        int length = body.Length;
        Range[] chunks = new Range[(length + FormatLimits.ChunkBytesTarget - 1) / FormatLimits.ChunkBytesTarget];
        for (int i = 0; i < chunks.Length; i++)
        {
            chunks[i] = (i * FormatLimits.ChunkBytesTarget)..Math.Min(length, (i + 1) * FormatLimits.ChunkBytesTarget);
        }

        Digest[] hashes = new Digest[chunks.Length];
        Merkle.LeafHashes(body, chunks, hashes);
        return hashes;
    }
}
