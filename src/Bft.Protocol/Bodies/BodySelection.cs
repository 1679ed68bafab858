using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Bodies;

/// <summary>The chunks of a body that match a subject filter, with the proof that none is missing (R8).</summary>
/// <remarks>
/// The proof is the chunk table, which names the subject of every chunk and is covered by the body's root like the
/// chunks. docs/design/wire.md describes the encoding.
/// </remarks>
internal sealed class BodySelection
{
    private const int ChunkFixedLength = 4 + 1;

    internal BodySelection(ChunkTable table, ReceiptChunk tableChunk, IReadOnlyList<ReceiptChunk> chunks) =>
        (Table, TableChunk, Chunks) = (table, tableChunk, chunks);

    /// <summary>The table of the whole body.</summary>
    public ChunkTable Table { get; }

    /// <summary>The matching chunks, in the order of the body.</summary>
    public IReadOnlyList<ReceiptChunk> Chunks { get; }

    internal ReceiptChunk TableChunk { get; }

    /// <summary>Encodes the selection from a stored body. Returns null if the whole body is not longer.</summary>
    public static byte[]? TryEncode(ReadOnlySpan<byte> body, int messageCount, ClusterLimits limits, SubjectFilter filter)
    {
        ArgumentNullException.ThrowIfNull(limits);
        ArgumentNullException.ThrowIfNull(filter);
        if (!ChunkTable.TryRead(body, messageCount, limits.TableBytesMax, out ChunkTable? table))
        {
            return null;
        }

        List<(int Leaf, int Offset, int Length)> parts = [(0, 0, table.Length)];
        parts.AddRange(LeavesOf(table, filter).Select(leaf => (leaf, table.Entries[leaf - 1].Offset, table.Entries[leaf - 1].Length)));

        // The longest path is assumed, so that a body that is not worth selecting from is not hashed either.
        int pathMax = int.Log2(table.Entries.Count) + 1;
        long lengthMax = parts.Sum(part => (long)ChunkFixedLength + part.Length + (pathMax * Digest.Length));
        if (lengthMax >= body.Length)
        {
            return null;
        }

        MerkleTree tree = BodyRoot.TreeOf(body, table);
        byte[] bytes = new byte[lengthMax];
        StatementWriter writer = new(bytes);
        foreach ((int leaf, int offset, int length) in parts)
        {
            writer.U32((uint)length);
            writer.Bytes(body.Slice(offset, length));
            writer.Path(tree.PathOf(leaf));
        }

        return bytes[..writer.Written.Length];
    }

    /// <summary>Verifies that the bytes hold the table and exactly the matching chunks of the described body.</summary>
    internal static bool TryVerify(
        in BodyDescription body, ReadOnlyMemory<byte> bytes, ClusterLimits limits, SubjectFilter filter,
        [NotNullWhen(true)] out BodySelection? selection, out RejectReason reason)
    {
        selection = null;
        StatementReader reader = new(bytes.Span);
        reason = RejectReason.BadPath;
        if (Read(ref reader, bytes, 0, out _) is not { } tableChunk || !IsProven(tableChunk, Merkle.LeafHash(tableChunk.Bytes.Span), body))
        {
            return false;
        }

        reason = RejectReason.BadTable;
        if (!ChunkTable.TryRead(tableChunk.Bytes.Span, body.MessageCount, limits.TableBytesMax, out ChunkTable? table)
            || table.Length != tableChunk.Bytes.Length || table.Entries.Count + 1 != body.ChunkCount)
        {
            return false;
        }

        // The reader derives the list from the table itself, so the witness has no say in what matches.
        reason = RejectReason.IncompleteSelection;
        List<ReceiptChunk> chunks = [];
        List<Range> ranges = [];
        foreach (int leaf in LeavesOf(table, filter))
        {
#if PLANTED
            if (Planted.Is("selection-may-stop-short") && reader.IsComplete)
            {
                break;
            }
#endif
            if (Read(ref reader, bytes, leaf, out Range range) is not { } chunk)
            {
                return false;
            }

            chunks.Add(chunk);
            ranges.Add(range);
        }

        Digest[] hashes = new Digest[chunks.Count];
        Merkle.LeafHashes(bytes.Span, [.. ranges], hashes);
        for (int i = 0; i < hashes.Length; i++)
        {
#if PLANTED
            if (Planted.Is("selection-chunk-unproven"))
            {
                continue;
            }
#endif
            if (!IsProven(chunks[i], hashes[i], body))
            {
                return false;
            }
        }

        reason = reader.IsComplete ? RejectReason.None : RejectReason.Malformed;
        selection = reader.IsComplete ? new BodySelection(table, tableChunk, chunks) : null;
        return selection is not null;
    }

    private static IEnumerable<int> LeavesOf(ChunkTable table, SubjectFilter filter) =>
        Enumerable.Range(1, table.Entries.Count).Where(leaf => filter.Matches(table.Entries[leaf - 1].Subject));

    private static ReceiptChunk? Read(ref StatementReader reader, ReadOnlyMemory<byte> bytes, int leaf, out Range range)
    {
        int length = reader.Bytes(reader.Count(int.MaxValue)).Length;
        range = (reader.Position - length)..reader.Position;
        Digest[] path = reader.Path(FormatLimits.BodyPathMax);
        return reader.IsFailed ? null : new ReceiptChunk(leaf, bytes[range], path);
    }

    private static bool IsProven(ReceiptChunk chunk, Digest hash, in BodyDescription body) =>
        Merkle.TryRootFromPath(hash, (uint)chunk.Index, (uint)body.ChunkCount, [.. chunk.Path], out Digest root) && root == body.Root;
}
