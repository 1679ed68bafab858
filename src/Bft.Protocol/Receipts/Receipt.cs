using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receipts;

/// <summary>
/// An offline proof that messages of one batch were certified. It is unverified until a <see cref="ReceiptVerifier"/>
/// has checked it.
/// </summary>
/// <remarks>
/// A receipt contains the whole chunks that hold its messages, so a receipt for an entire batch is about as large as
/// the batch. The encoding starts with its own length, so receipts can be concatenated in a file. docs/design/wire.md
/// describes the format.
/// </remarks>
/// <param name="Statement">The batch's statement, signed by the publisher.</param>
/// <param name="Certificate">A certificate that covers the batch. It may belong to a later batch of the stream.</param>
/// <param name="Chain">
/// The encoded statements from the certificate's batch back to the one just after this batch. It is empty if the
/// certificate is for this batch.
/// </param>
/// <param name="Table">The batch's chunk table, which is chunk 0 of the body.</param>
/// <param name="Chunks">The chunks that contain the messages, in body order. There is at least one.</param>
/// <param name="Positions">
/// The positions of the proven messages, ascending. Empty means all messages in the chunks.
/// </param>
public sealed record Receipt(
    SignedStatement Statement,
    QuorumCertificate Certificate,
    IReadOnlyList<ReadOnlyMemory<byte>> Chain,
    ReceiptChunk Table,
    IReadOnlyList<ReceiptChunk> Chunks,
    IReadOnlyList<int> Positions)
{
    /// <summary>
    /// The maximum size of an encoded receipt, in bytes: twice the largest batch that a cluster can allow.
    /// </summary>
    public const int LengthMax = 32 * 1024 * 1024;

    /// <summary>The size, in bytes, of the length field that starts an encoded receipt.</summary>
    public const int PrefixLength = 4;

    private const byte Version = 1;
    private const byte VersionWithChanges = 2;
    private const byte VersionWithTimestamp = 3;
    private const byte VersionWithOrder = 4;
    private const int ChainMax = 4096;
    private const int ChunkFixedLength = 4 + 4 + 1;

    /// <summary>A body has two chunks at least, so each has a path.</summary>
    private const int ChunkLengthMin = ChunkFixedLength + Digest.Length;

    /// <summary>
    /// The changes of committee up to the certificate's epoch, with which the first cluster.yaml verifies the receipt.
    /// It is empty in epoch 0.
    /// </summary>
    public ReadOnlyMemory<byte> Changes { get; init; }

    /// <summary>H3: the heads that prove by when the batch existed, if there are any.</summary>
    internal IReadOnlyList<StreamHead> Timestamp { get; init; } = [];

    /// <summary>O10: the cut that gives the batch its position in an ordered topic, if the receipt has one.</summary>
    internal OrderProof? Order { get; init; }

    /// <summary>Creates a receipt for some or all messages of a batch.</summary>
    /// <param name="batch">The batch, with its body.</param>
    /// <param name="range">A certified range that contains the batch.</param>
    /// <param name="limits">The cluster's limits.</param>
    /// <param name="positions">The positions of the messages in the batch. Pass none for all messages.</param>
    /// <exception cref="ArgumentException">
    /// The range does not contain the batch, or a position is out of range.
    /// </exception>
    internal static Receipt Create(VerifiedBatch batch, CertifiedRange range, ClusterLimits limits, params IReadOnlyCollection<int> positions)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentNullException.ThrowIfNull(range);
        ArgumentNullException.ThrowIfNull(limits);
        ArgumentNullException.ThrowIfNull(positions);
        BodyDescription description = batch.Statement.Statement.Body;
        if (range.Find(batch.Sequence)?.Reference != batch.Reference)
        {
            throw new ArgumentException("The certified range does not contain this batch.", nameof(range));
        }

        if (positions.Any(position => position < 0 || position >= description.MessageCount))
        {
            throw new ArgumentException("The batch has no message at one of these positions.", nameof(positions));
        }

        SortedSet<int> wanted = [.. positions];
        (ReceiptChunk table, ReceiptChunk[] chunks) = batch.Selection is { } selection
            ? ChunksOf(selection, wanted)
            : ChunksOf(batch, limits, wanted);
        return new Receipt(
            SignedStatement.From(batch.Statement),
            range.Certificate.Certificate,
            [.. range.ChainDownTo(batch.Sequence).Select(statement => statement.Statement.Bytes)],
            table,
            chunks,
            [.. wanted])
        {
            Changes = range.Certificate.Committee?.Chain ?? default,
        };
    }

    /// <summary>Encodes the receipt in the format that <see cref="TryParse"/> and <c>bft verify</c> read.</summary>
    public byte[] Encode()
    {
        byte version = Order is not null ? VersionWithOrder
            : Timestamp is not [] ? VersionWithTimestamp
            : Changes.IsEmpty ? Version : VersionWithChanges;
        byte[] proofs = version < VersionWithTimestamp
            ? []
            : [(byte)Timestamp.Count, .. Timestamp.SelectMany(head => head.Encode()), .. Order?.Encode() ?? []];
        int length = PrefixLength + 1 + (version == Version ? 0 : 4 + Changes.Length)
            + 2 + Statement.Bytes.Length + Signature.Length + 4 + Certificate.Bytes.Length
            + 2 + Chain.Sum(statement => 2 + statement.Length)
            + LengthOf(Table) + 4 + Chunks.Sum(LengthOf)
            + 4 + (Positions.Count * 4) + proofs.Length;
        byte[] bytes = new byte[length];
        StatementWriter writer = new(bytes);
        writer.U32((uint)(length - PrefixLength));
        writer.U8(version);
        if (version != Version)
        {
            writer.U32((uint)Changes.Length);
            writer.Bytes(Changes.Span);
        }

        writer.U16(Statement.Bytes.Length);
        writer.Bytes(Statement.Bytes.Span);
        writer.Signature(Statement.Signature);
        writer.U32((uint)Certificate.Bytes.Length);
        writer.Bytes(Certificate.Bytes.Span);
        writer.U16(Chain.Count);
        foreach (ReadOnlyMemory<byte> statement in Chain)
        {
            writer.U16(statement.Length);
            writer.Bytes(statement.Span);
        }

        Write(ref writer, Table);
        writer.U32((uint)Chunks.Count);
        foreach (ReceiptChunk chunk in Chunks)
        {
            Write(ref writer, chunk);
        }

        writer.U32((uint)Positions.Count);
        foreach (int position in Positions)
        {
            writer.U32((uint)position);
        }

        writer.Bytes(proofs);
        return bytes;
    }

    /// <summary>
    /// Parses the first receipt in <paramref name="bytes"/> without verifying it, and reports its length. The receipt
    /// refers to that memory.
    /// </summary>
    public static bool TryParse(ReadOnlyMemory<byte> bytes, [NotNullWhen(true)] out Receipt? receipt, out int length)
    {
        receipt = null;
        length = 0;
        StatementReader prefix = new(bytes.Span);
        int rest = prefix.Count(LengthMax - PrefixLength);
        if (prefix.IsFailed || rest > bytes.Length - PrefixLength)
        {
            return false;
        }

        length = PrefixLength + rest;
        ReadOnlyMemory<byte> own = bytes.Slice(PrefixLength, rest);
        StatementReader reader = new(own.Span);
        int version = reader.U8();
        ReadOnlyMemory<byte> changes = version > Version ? Last(ref reader, own, reader.Bytes(reader.Count(Committee.ChainLengthMax)).Length) : default;
        reader.Require(version is Version or VersionWithTimestamp or VersionWithOrder || (version == VersionWithChanges && !changes.IsEmpty));
        SignedStatement statement = new(TakeStatement(ref reader, own), reader.Signature());
        reader.Require(QuorumCertificate.TryParse(reader.Bytes(reader.Count(QuorumCertificate.LengthMax)), out QuorumCertificate? certificate));
        List<ReadOnlyMemory<byte>> chain = [];
        for (int i = reader.Count16(ChainMax); i > 0 && !reader.IsFailed; i--)
        {
            chain.Add(TakeStatement(ref reader, own));
        }

        ReceiptChunk table = ReadChunk(ref reader, own);
        ReceiptChunk[] chunks = new ReceiptChunk[reader.Count((rest - reader.Position) / ChunkLengthMin)];
        for (int i = 0; i < chunks.Length && !reader.IsFailed; i++)
        {
            chunks[i] = ReadChunk(ref reader, own);
        }

        int[] positions = new int[reader.Count((rest - reader.Position) / 4)];
        for (int i = 0; i < positions.Length && !reader.IsFailed; i++)
        {
            positions[i] = reader.Count(int.MaxValue);
            reader.Require(i == 0 || positions[i - 1] < positions[i]);
        }

        List<StreamHead> timestamp = version >= VersionWithTimestamp ? ReadTimestamp(ref reader) : [];
        reader.Require(version != VersionWithTimestamp || timestamp is not []);
        OrderProof? order = version == VersionWithOrder ? OrderProof.Read(ref reader) : null;
        receipt = reader.IsComplete
            ? new Receipt(statement, certificate!, chain, table, chunks, positions) { Changes = changes, Timestamp = timestamp, Order = order }
            : null;
        return receipt is not null;
    }

    /// <summary>Returns the batch's statement from the first bytes of a receipt, or nothing if they do not hold all of it.</summary>
    internal static ReadOnlyMemory<byte> StatementIn(ReadOnlyMemory<byte> start)
    {
        StatementReader reader = new(start.Span);
        reader.Count(LengthMax - PrefixLength);
        if (reader.U8() > Version)
        {
            reader.Bytes(reader.Count(Committee.ChainLengthMax));
        }

        ReadOnlyMemory<byte> statement = TakeStatement(ref reader, start);
        return reader.IsFailed ? default : statement;
    }

    private static List<StreamHead> ReadTimestamp(ref StatementReader reader)
    {
        List<StreamHead> heads = [];
        int count = reader.U8();
        while (heads.Count < count && StreamHead.Read(ref reader) is { } head)
        {
            reader.Require(heads is [] || (heads[^1].Head.Witness < head.Head.Witness && heads[^1].Head.Epoch == head.Head.Epoch));
            heads.Add(head);
        }

        return heads;
    }

    private static (ReceiptChunk Table, ReceiptChunk[] Chunks) ChunksOf(VerifiedBatch batch, ClusterLimits limits, SortedSet<int> positions)
    {
        if (!ChunkTable.TryRead(batch.Body.Span, batch.Statement.Statement.Body.MessageCount, limits.TableBytesMax, out ChunkTable? table))
        {
            throw new ArgumentException("The batch's chunk table is invalid.", nameof(batch));
        }

        MerkleTree tree = BodyRoot.TreeOf(batch.Body.Span, table);
        ReceiptChunk[] chunks =
        [
            .. table.Entries
                .Select((entry, index) => (Entry: entry, Leaf: index + 1))
                .Where(chunk => positions.Count == 0 || Holds(chunk.Entry, positions))
                .Select(chunk => new ReceiptChunk(chunk.Leaf, batch.Body.Slice(chunk.Entry.Offset, chunk.Entry.Length), tree.PathOf(chunk.Leaf))),
        ];
        return (new ReceiptChunk(0, batch.Body[..table.Length], tree.PathOf(0)), chunks);
    }

    private static (ReceiptChunk Table, ReceiptChunk[] Chunks) ChunksOf(BodySelection selection, SortedSet<int> positions)
    {
        ReceiptChunk[] chunks = [.. selection.Chunks.Where(chunk => positions.Count == 0 || Holds(EntryOf(chunk), positions))];
        int held = chunks.SelectMany(chunk => EntryOf(chunk).Runs).Sum(run => positions.GetViewBetween(run.First, run.First + run.Count - 1).Count);
        return chunks.Length > 0 && held == positions.Count
            ? (selection.TableChunk, chunks)
            : throw new ArgumentException("A message that does not match the subject filter was not received.", nameof(positions));

        ChunkEntry EntryOf(ReceiptChunk chunk) => selection.Table.Entries[chunk.Index - 1];
    }

    private static bool Holds(ChunkEntry entry, SortedSet<int> positions) =>
        entry.Runs.Any(run => positions.GetViewBetween(run.First, run.First + run.Count - 1).Count > 0);

    private static int LengthOf(ReceiptChunk chunk) => ChunkFixedLength + chunk.Bytes.Length + (chunk.Path.Count * Digest.Length);

    private static void Write(ref StatementWriter writer, ReceiptChunk chunk)
    {
        writer.U32((uint)chunk.Index);
        writer.U32((uint)chunk.Bytes.Length);
        writer.Bytes(chunk.Bytes.Span);
        writer.Path(chunk.Path.ToArray());
    }

    private static ReceiptChunk ReadChunk(ref StatementReader reader, ReadOnlyMemory<byte> bytes)
    {
        ReceiptChunk chunk = new(reader.Count(int.MaxValue), Last(ref reader, bytes, reader.Bytes(reader.Count(int.MaxValue)).Length), reader.Path(FormatLimits.BodyPathMax));
        reader.Require(chunk.Path.Count > 0);
        return chunk;
    }

    private static ReadOnlyMemory<byte> TakeStatement(ref StatementReader reader, ReadOnlyMemory<byte> bytes) => Last(ref reader, bytes, reader.Statement().Length);

    /// <summary>What was read last, without a copy.</summary>
    private static ReadOnlyMemory<byte> Last(ref StatementReader reader, ReadOnlyMemory<byte> bytes, int length) => bytes.Slice(reader.Position - length, length);
}
