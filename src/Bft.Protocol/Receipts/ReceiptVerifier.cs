using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receipts;

/// <summary>Verifies receipts offline, using only the witnesses' public keys.</summary>
/// <remarks>
/// This class is not thread-safe. It caches the witness signatures that it has verified, so reuse one instance for many
/// receipts.
/// </remarks>
public sealed class ReceiptVerifier(Committee committee, ISignatureScheme scheme)
{
    private readonly BatchVerifier _batches = new(committee.Cluster, committee.Limits, scheme);
    private AckVerifier _acks = new(committee, scheme, NodeLimits.Default.RememberedRootsMax);
    private Committee _newest = committee;

    /// <summary>Leaves <see cref="VerifiedReceipt.Neighbours"/> empty, because a chunk can have thousands of short messages.</summary>
    internal bool DropsNeighbours { get; init; }

    /// <summary>
    /// Parses and verifies exactly one encoded receipt. Returns false, with a reason, if it is invalid.
    /// </summary>
    public bool TryVerify(ReadOnlyMemory<byte> bytes, [NotNullWhen(true)] out VerifiedReceipt? verified, out RejectReason reason)
    {
        verified = null;
        reason = RejectReason.Malformed;
        return Receipt.TryParse(bytes, out Receipt? receipt, out int length) && length == bytes.Length && TryVerify(receipt, out verified, out reason);
    }

    /// <summary>Verifies a receipt. Returns false, with a reason, if it is invalid.</summary>
    public bool TryVerify(Receipt receipt, [NotNullWhen(true)] out VerifiedReceipt? verified, out RejectReason reason)
    {
        ArgumentNullException.ThrowIfNull(receipt);
        verified = null;

        // First, since a certificate does not name its cluster: its signatures would only not verify.
        if (!BatchStatement.TryParse(_newest.Cluster, receipt.Statement.Bytes.Span, out _, out reason) && reason == RejectReason.OtherCluster)
        {
            return false;
        }

        // The chain is kept, so that a later receipt cannot claim other changes.
        if (!_newest.TryFollow(receipt.Changes.Span, scheme, out Committee? newest, out reason))
        {
            return false;
        }

        if (newest != _newest)
        {
            (_newest, _acks) = (newest, new AckVerifier(newest, scheme, NodeLimits.Default.RememberedRootsMax));
        }

        if (!_acks.TryVerify(receipt.Certificate, out VerifiedCertificate? certificate, out reason)
            || !TryStatement(receipt, certificate, out VerifiedStatement? statement, out CertifiedRange? range, out reason)
            || !TryTable(receipt.Table, statement.Statement.Body, out ChunkTable? table, out reason)
            || !TryMessages(receipt, statement.Statement.Body, table, out ProvenMessage[]? held, out reason))
        {
            return false;
        }

        reason = WhyNoTimestamp(receipt.Timestamp, statement);
        if (reason != RejectReason.None)
        {
            return false;
        }

        CharterChain? order = receipt.Order?.Verify(receipt.Order.Begin(_newest.Cluster, statement.Statement.Header.Topic, scheme));
        long? position = receipt.Order?.Final.Cut.PositionOf(statement.Reference.Slot);
        if (receipt.Order is not null && (order is null || position is null))
        {
            reason = order is null ? RejectReason.BadSignature : RejectReason.OtherSlot;
            return false;
        }

        HashSet<int> named = [.. receipt.Positions];
        ILookup<bool, ProvenMessage> isNamed = held.ToLookup(message => named.Count == 0 || named.Contains(message.Position));
        verified = new VerifiedReceipt(statement, certificate, [.. isNamed[true]])
        {
            Neighbours = [.. isNamed[false]],
            Order = order is null ? null : new VerifiedOrder(order),
            OrderPosition = position is { } batch ? new OrderPosition(batch) : null,
            Range = range,
            Selection = new BodySelection(table, receipt.Table, receipt.Chunks),
            ExistedByMs = receipt.Timestamp.Max(one => (long?)one.Head.TimeMs),
            TimestampEpoch = receipt.Timestamp is [var first, ..] ? first.Head.Epoch : null,
        };
        return true;
    }

    /// <summary>H3: one of f + 1 witnesses is correct, and had the batch at the time of its head.</summary>
    private RejectReason WhyNoTimestamp(IReadOnlyList<StreamHead> heads, VerifiedStatement batch)
    {
        if (!heads.All(one => one.Head.IsSigned(_newest, scheme)))
        {
            return RejectReason.BadSignature;
        }

        if (heads is [var first, ..] && heads.Count < _newest.At(first.Head.Epoch)!.Size.OneCorrect)
        {
            return RejectReason.UnderQuorum;
        }

        return heads.All(one => one.Names(batch.Reference)) ? RejectReason.None : RejectReason.BadPath;
    }

    /// <summary>From the certificate over the chain to the batch's own statement, each named by the one above (S1).</summary>
    private bool TryStatement(
        Receipt receipt, VerifiedCertificate certificate, [NotNullWhen(true)] out VerifiedStatement? statement,
        out CertifiedRange? range, out RejectReason reason)
    {
        statement = null;
        SignedStatement[] ascending =
        [
            receipt.Statement,
            .. receipt.Chain.Reverse().Select(bytes => new SignedStatement(bytes, default)),
        ];
        if (!CertifiedRange.TryVerify(_batches, certificate, ascending, out range, out reason))
        {
            return false;
        }

        // The certificate is proof enough; the publisher's own signature, where it came along whole, is one more.
        statement = _batches.TryVerifyStatement(receipt.Statement.Bytes.Span, receipt.Statement.Signature, out VerifiedStatement? signed, out _)
            ? signed
            : range.Statements[0];
        return true;
    }

    private bool TryTable(ReceiptChunk chunk, in BodyDescription body, [NotNullWhen(true)] out ChunkTable? table, out RejectReason reason)
    {
        table = null;
        reason = RejectReason.BadPath;
        if (chunk.Index != 0 || !LeadsToRoot(chunk, body))
        {
            return false;
        }

        reason = RejectReason.BadTable;
        return ChunkTable.TryRead(chunk.Bytes.Span, body.MessageCount, _newest.Limits.TableBytesMax, out table)
            && table.Length == chunk.Bytes.Length
            && table.Entries.Count + 1 == body.ChunkCount;
    }

    private bool TryMessages(Receipt receipt, in BodyDescription body, ChunkTable table, [NotNullWhen(true)] out ProvenMessage[]? held, out RejectReason reason)
    {
        // A receipt for one message of a large batch must not cost an array for all of them.
        DecodedMessage[] messages = ArrayPool<DecodedMessage>.Shared.Rent(body.MessageCount);
        List<int> positions = [];
        bool isValid = TryChunks(receipt, body, table, messages.AsSpan(0, body.MessageCount), positions, out reason);
        IEnumerable<int> kept = DropsNeighbours && receipt.Positions.Count > 0 ? receipt.Positions.Distinct().Order() : positions;
        held = isValid ? [.. kept.Select(position => new ProvenMessage(position, messages[position]))] : null;
        foreach (int position in positions)
        {
            messages[position] = default;
        }

        ArrayPool<DecodedMessage>.Shared.Return(messages);
        return isValid;
    }

    private bool TryChunks(
        Receipt receipt, in BodyDescription body, ChunkTable table, Span<DecodedMessage> messages, List<int> positions, out RejectReason reason)
    {
        int last = 0;
        foreach (ReceiptChunk chunk in receipt.Chunks)
        {
            reason = RejectReason.BadPath;
            if (chunk.Index <= last || !LeadsToRoot(chunk, body))
            {
                return false;
            }

            last = chunk.Index;
            ChunkEntry entry = table.Entries[chunk.Index - 1];
            foreach (PositionRun run in entry.Runs)
            {
                positions.AddRange(Enumerable.Range(run.First, run.Count));
            }

            DecodedBody.ReadChunk(body.Encoding, entry, chunk.Bytes, _newest.Limits, messages);
        }

        // A position that the chunks do not hold is claimed and not proven.
        reason = RejectReason.OtherSlot;
        positions.Sort();
        if (positions.Count == 0 || receipt.Positions.Any(position => positions.BinarySearch(position) < 0))
        {
            return false;
        }

        reason = RejectReason.None;
        return true;
    }

    private static bool LeadsToRoot(ReceiptChunk chunk, in BodyDescription body) =>
        chunk.Index < body.ChunkCount
        && Merkle.TryRootFromPath(Merkle.LeafHash(chunk.Bytes.Span), (uint)chunk.Index, (uint)body.ChunkCount, [.. chunk.Path], out Digest root)
        && root == body.Root;
}
