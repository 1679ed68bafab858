using Bft.Crypto;

namespace Bft.Protocol.Receipts;

/// <summary>A chunk of a batch body, with the Merkle path that links it to the body's root hash.</summary>
/// <param name="Index">The chunk's index in the body. Chunk 0 is the chunk table.</param>
/// <param name="Bytes">The chunk as it is stored.</param>
/// <param name="Path">The sibling hashes from the leaf up, at most <see cref="FormatLimits.BodyPathMax"/>.</param>
public sealed record ReceiptChunk(int Index, ReadOnlyMemory<byte> Bytes, IReadOnlyList<Digest> Path);
