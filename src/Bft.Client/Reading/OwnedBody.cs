using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;
using Bft.Wire;

namespace Bft.Client;

/// <summary>A copy of a verified body, to which the application's messages can refer for as long as it keeps them.</summary>
/// <remarks>
/// Each chunk has its own array. One array for a whole batch would be a large object, which only a full collection frees.
/// </remarks>
internal sealed class OwnedBody
{
    private readonly ChunkTable? _table; // null if the body has no valid one
    private readonly ReadOnlyMemory<byte>[] _parts = []; // the table and the chunks of a whole body
    private readonly BodySelection? _selection;

    public OwnedBody(VerifiedBatch lent, ClusterLimits limits)
    {
        Statement = lent.Statement;
        if (lent.Selection is { } selection)
        {
            _table = selection.Table;
            _selection = new BodySelection(_table, CopyOf(selection.TableChunk), [.. selection.Chunks.Select(CopyOf)]);
            return;
        }

        ReadOnlySpan<byte> body = lent.Body.Span;
        if (!ChunkTable.TryRead(body, Statement.Statement.Body.MessageCount, limits.TableBytesMax, out ChunkTable? table)
            || table.Entries[^1].Offset + table.Entries[^1].Length != body.Length)
        {
            _parts = [body.ToArray()];
            return;
        }

        _table = table;
        _parts = new ReadOnlyMemory<byte>[1 + table.Entries.Count];
        _parts[0] = body[..table.Length].ToArray();
        for (int i = 0; i < table.Entries.Count; i++)
        {
            _parts[1 + i] = body.Slice(table.Entries[i].Offset, table.Entries[i].Length).ToArray();
        }
    }

    public VerifiedStatement Statement { get; }

    /// <summary>What the table says about the chunks.</summary>
    public IReadOnlyList<ChunkEntry> Chunks => _table?.Entries ?? [];

    /// <summary>Returns the positions that match a filter, ascending. Without a table, each has an error to deliver.</summary>
    public int[] PositionsOf(SubjectFilter filter) => _table is null
        ? [.. Enumerable.Range(0, Statement.Statement.Body.MessageCount)]
        : [.. _table.Entries.Where(chunk => filter.Matches(chunk.Subject)).SelectMany(Neighbours.PositionsIn).Order()];

    /// <summary>Puts each message at its position. Those that the filter leaves out are marked as not selected.</summary>
    public void Decode(SubjectFilter? filter, ClusterLimits limits, Span<DecodedMessage> messages)
    {
        if (_table is null)
        {
            messages.Fill(new DecodedMessage(default, DecodeError.BadTable));
            return;
        }

        if (filter is not null || _selection is not null)
        {
            messages.Fill(new DecodedMessage(default, DecodeError.NotSelected));
        }

        BodyEncoding encoding = Statement.Statement.Body.Encoding;
        foreach (ReceiptChunk chunk in _selection?.Chunks ?? [])
        {
            DecodedBody.ReadChunk(encoding, _table.Entries[chunk.Index - 1], chunk.Bytes, limits, messages);
        }

        for (int i = 1; i < _parts.Length; i++)
        {
            ChunkEntry entry = _table.Entries[i - 1];
            if (filter is null || filter.Matches(entry.Subject))
            {
                DecodedBody.ReadChunk(encoding, entry, _parts[i], limits, messages);
            }
        }
    }

    /// <summary>Returns the batch in one piece. The caller may dispose the body's owner, which then goes back to the pool.</summary>
    public VerifiedBatch Assemble()
    {
        if (_selection is not null)
        {
            return new VerifiedBatch(Statement, default, null) { Selection = _selection };
        }

        PooledBuffer body = PooledBuffer.Rent(_parts.Sum(part => part.Length));
        Memory<byte> free = body.Memory;
        foreach (ReadOnlyMemory<byte> part in _parts)
        {
            part.CopyTo(free);
            free = free[part.Length..];
        }

        return new VerifiedBatch(Statement, body.Memory, body);
    }

    private static ReceiptChunk CopyOf(ReceiptChunk chunk) => chunk with { Bytes = chunk.Bytes.ToArray() };
}
