using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Bodies;

/// <summary>Why a message in a certified batch cannot be decoded.</summary>
/// <remarks>Every subscriber gets the same error at the same position (R1).</remarks>
public enum DecodeError
{
    /// <summary>The message was decoded.</summary>
    None = 0,

    /// <summary>
    /// The batch uses an encoding that this version does not support. All its messages have this error.
    /// </summary>
    UnknownEncoding,

    /// <summary>The batch's chunk table or chunk lengths are invalid. All its messages have this error.</summary>
    BadTable,

    /// <summary>The chunk that contains the message does not match its entry in the chunk table.</summary>
    BadChunk,

    /// <summary>The message does not match the subscription's subjects. Only readers of whole batches meet this.</summary>
    NotSelected,
}

/// <summary>A decoded message, or the error that prevented decoding it.</summary>
/// <param name="Message">The message, or the default value after an error. It refers to the batch's memory.</param>
/// <param name="Error"><see cref="DecodeError.None"/> if the message was decoded.</param>
public readonly record struct DecodedMessage(Message Message, DecodeError Error);

/// <summary>Reads bodies, for every reader alike. Total: a body that no publisher should have made gives errors, never an exception.</summary>
internal static class DecodedBody
{
    /// <summary>The messages of a batch in the order in which they were published; <see cref="BodyDescription.MessageCount"/> of them.</summary>
    public static DecodedMessage[] Read(in BodyDescription description, ReadOnlyMemory<byte> body, ClusterLimits limits)
    {
        DecodedMessage[] messages = new DecodedMessage[description.MessageCount];
        Read(description, body, limits, messages, length => new byte[length]);
        return messages;
    }

    /// <summary>The same, into memory of the caller's.</summary>
    /// <param name="description">What the statement says.</param>
    /// <param name="body">As stored.</param>
    /// <param name="limits">The cluster's.</param>
    /// <param name="messages">As many as the statement promises.</param>
    /// <param name="rent">Gives memory for so many bytes, which compressed messages refer to then. Asked once at most, and for no more than the largest batch.</param>
    public static void Read(in BodyDescription description, ReadOnlyMemory<byte> body, ClusterLimits limits, Span<DecodedMessage> messages, Func<int, Memory<byte>> rent)
    {
        ArgumentNullException.ThrowIfNull(limits);
        ArgumentNullException.ThrowIfNull(rent);
        if (!IsKnown(description.Encoding))
        {
            messages.Fill(new DecodedMessage(default, DecodeError.UnknownEncoding));
            return;
        }

        int blocksLength = 0;
        if (!ChunkTable.TryRead(body.Span, description.MessageCount, limits.TableBytesMax, out ChunkTable? table)
            || !table.TryMeasure(description.Encoding, body.Span, limits, out blocksLength))
        {
            messages.Fill(new DecodedMessage(default, DecodeError.BadTable));
            return;
        }

        Memory<byte> free = blocksLength == 0 ? default : rent(blocksLength);
        foreach (ChunkEntry entry in table.Entries)
        {
            bool fits = entry.Length <= body.Length - entry.Offset;
            ReadChunk(description.Encoding, entry, fits ? body.Slice(entry.Offset, entry.Length) : default, limits, ref free, messages);
        }
    }

    /// <summary>Decodes the messages that match a filter. All other positions get <see cref="DecodeError.NotSelected"/>.</summary>
    /// <param name="batch">A whole batch, or the selection for the same filter.</param>
    /// <param name="filter">The subjects to decode.</param>
    /// <param name="limits">The cluster's limits.</param>
    /// <param name="messages">One place for each message of the batch.</param>
    public static void ReadSelected(VerifiedBatch batch, SubjectFilter filter, ClusterLimits limits, Span<DecodedMessage> messages)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentNullException.ThrowIfNull(filter);
        ArgumentNullException.ThrowIfNull(limits);
        BodyDescription description = batch.Statement.Statement.Body;
        messages.Fill(new DecodedMessage(default, DecodeError.NotSelected));
        if (batch.Selection is { } selection)
        {
            foreach (ReceiptChunk chunk in selection.Chunks)
            {
                ReadChunk(description.Encoding, selection.Table.Entries[chunk.Index - 1], chunk.Bytes, limits, messages);
            }
        }
        else if (ChunkTable.TryRead(batch.Body.Span, description.MessageCount, limits.TableBytesMax, out ChunkTable? table))
        {
            foreach (ChunkEntry entry in table.Entries.Where(entry => filter.Matches(entry.Subject)))
            {
                ReadChunk(description.Encoding, entry, batch.Body.Slice(entry.Offset, entry.Length), limits, messages);
            }
        }
        else
        {
            messages.Fill(new DecodedMessage(default, DecodeError.BadTable));
        }
    }

    /// <summary>Puts the messages of one chunk at their positions, as <see cref="Read(in BodyDescription, ReadOnlyMemory{byte}, ClusterLimits)"/> does with all.</summary>
    public static void ReadChunk(BodyEncoding encoding, ChunkEntry entry, ReadOnlyMemory<byte> chunk, ClusterLimits limits, Span<DecodedMessage> messages)
    {
        ArgumentNullException.ThrowIfNull(limits);
        if (!IsKnown(encoding))
        {
            Fill(entry, messages, DecodeError.UnknownEncoding);
            return;
        }

        Memory<byte> free = encoding == BodyEncoding.Lz4 ? new byte[Lz4Chunk.RecordsLength(chunk.Span, entry.MessageCount, limits)] : default;
        ReadChunk(encoding, entry, chunk, limits, ref free, messages);
    }

    private static bool IsKnown(BodyEncoding encoding) => encoding is BodyEncoding.Identity or BodyEncoding.Lz4;

    private static void ReadChunk(BodyEncoding encoding, ChunkEntry entry, ReadOnlyMemory<byte> chunk, ClusterLimits limits, ref Memory<byte> free, Span<DecodedMessage> messages)
    {
        // R1: a chunk of another length than its entry says is a bad chunk.
        if (chunk.Length != entry.Length)
        {
            Fill(entry, messages, DecodeError.BadChunk);
            return;
        }

        if (encoding == BodyEncoding.Lz4
            && (Lz4Chunk.RecordsLength(chunk.Span, entry.MessageCount, limits) is var length && (length == 0 || !Lz4Chunk.TryRead(chunk, length, ref free, out chunk))))
        {
            Fill(entry, messages, DecodeError.BadChunk);
            return;
        }

        ReadRecords(entry, chunk, messages);
    }

    /// <summary>All of them errors when the records are not what the entry says.</summary>
    private static void ReadRecords(ChunkEntry entry, ReadOnlyMemory<byte> records, Span<DecodedMessage> messages)
    {
        int offset = 0;
        bool whole = true;
        foreach (PositionRun run in entry.Runs)
        {
            for (int i = 0; i < run.Count && whole; i++)
            {
                whole = MessageRecord.TryRead(records, ref offset, entry.Subject, out Message message);
                messages[run.First + i] = new DecodedMessage(message, DecodeError.None);
            }
        }

        if (!whole || offset != records.Length)
        {
            Fill(entry, messages, DecodeError.BadChunk);
        }
    }

    private static void Fill(ChunkEntry entry, Span<DecodedMessage> messages, DecodeError error)
    {
        foreach (PositionRun run in entry.Runs)
        {
            messages.Slice(run.First, run.Count).Fill(new DecodedMessage(default, error));
        }
    }
}
