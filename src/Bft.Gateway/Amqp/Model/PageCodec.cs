namespace Bft.Gateway.Amqp;

/// <summary>Encodes the messages of a page in a few bytes each, or in less where they follow each other in a batch.</summary>
/// <remarks>Each run of messages has a byte that says what differs from the run before. docs/design/wire.md has the format.</remarks>
internal static class PageCodec
{
    private const int RunBytesMax = 32;
    private const int PositionBytesMax = 10;

    [Flags]
    private enum Changed : byte
    {
        None = 0,
        Stream = 1,
        Sequence = 2,
        Count = 4,
        ExpiresAt = 8,
        BodyBytes = 16,
        Magnitude = 32,
        Marks = 64,
        Deaths = 128,
    }

    /// <summary>Returns about the most that a message adds to a page.</summary>
    public static int BytesMaxOf(QueuedMessage message) =>
        RunBytesMax + (message.OrderBatch < 0 ? 0 : PositionBytesMax) + (message.Deaths is { } deaths ? DeathCodec.BytesMaxOf(deaths) : 0);

    /// <summary>Marks all messages of an encoded page as redelivered.</summary>
    public static void MarkRedelivered(byte[] page) => page[0] = 1;

    public static (int Count, long BodyBytes) SizeOf(byte[] page) => Binary.Read(page, reader =>
    {
        _ = reader.ReadBoolean();
        return (reader.Read7BitEncodedInt(), reader.Read7BitEncodedInt64());
    });

    public static byte[] Encode(List<QueuedMessage> messages) => Binary.Write(writer =>
    {
        writer.Write(false);
        writer.Write7BitEncodedInt(messages.Count);
        writer.Write7BitEncodedInt64(messages.Sum(message => (long)message.BodyBytes));
        QueuedMessage before = new(KnownStream.Purged, 0, 0);
        DeathCodec histories = new();
        for (int first = 0, count; first < messages.Count; before = messages[(first += count) - 1])
        {
            for (count = 1; first + count < messages.Count && Follows(messages[first + count - 1], messages[first + count]);)
            {
                count++;
            }

            WriteRun(writer, before, messages[first], count, histories);
        }

        if (messages.Exists(message => message.OrderBatch >= 0))
        {
            WritePositions(writer, messages);
        }
    });

    public static List<QueuedMessage> Decode(byte[] page, StreamTable streams) => Binary.Read(page, reader =>
    {
        (bool areRedelivered, int total, _) = (reader.ReadBoolean(), reader.Read7BitEncodedInt(), reader.Read7BitEncodedInt64());
        List<QueuedMessage> messages = new(total);
        (KnownStream stream, DeathHistory? deaths, DeathCodec histories) = (KnownStream.Purged, null, new());
        (long sequence, long index, long expiresAt, int bodyBytes, byte magnitude, int marks) = (0, 0, 0, 0, 0, 0);
        while (messages.Count < total)
        {
            Changed changed = (Changed)reader.ReadByte();
            stream = changed.HasFlag(Changed.Stream) ? streams[reader.Read7BitEncodedInt64()] : stream;
            (sequence, index) = changed.HasFlag(Changed.Sequence) ? (sequence + ReadSigned(reader), 0) : (sequence, index);
            index += ReadSigned(reader);
            int count = changed.HasFlag(Changed.Count) ? reader.Read7BitEncodedInt() : 1;
            expiresAt += changed.HasFlag(Changed.ExpiresAt) ? ReadSigned(reader) : 0;
            bodyBytes = changed.HasFlag(Changed.BodyBytes) ? reader.Read7BitEncodedInt() : bodyBytes;
            magnitude = changed.HasFlag(Changed.Magnitude) ? reader.ReadByte() : magnitude;
            marks = changed.HasFlag(Changed.Marks) ? reader.Read7BitEncodedInt() : marks;
            deaths = changed.HasFlag(Changed.Deaths) ? histories.Read(reader) : deaths;
            for (int next = 0; next < count; next++)
            {
                messages.Add(new QueuedMessage(stream, (ulong)sequence, (int)index + next)
                {
                    ExpiresAt = expiresAt,
                    BodyBytes = bodyBytes,
                    Magnitude = magnitude,
                    IsRedelivered = areRedelivered || marks % 2 == 1,
                    Returns = marks / 2,
                    Deaths = deaths,
                });
            }

            index += count - 1;
        }

        if (!reader.IsAtEnd())
        {
            ReadPositions(reader, messages);
        }

        return messages;
    });

    /// <summary>Writes each run of messages in one batch as its length, and its position's difference from the one before.</summary>
    private static void WritePositions(BinaryWriter writer, List<QueuedMessage> messages)
    {
        long before = 0;
        for (int first = 0, end = 1; first < messages.Count; first = end++)
        {
            while (end < messages.Count && messages[end].OrderBatch == messages[first].OrderBatch)
            {
                end++;
            }

            writer.Write7BitEncodedInt(end - first);
            writer.Write7BitEncodedInt64(ZigZag(messages[first].OrderBatch - before));
            before = messages[first].OrderBatch;
        }
    }

    private static void ReadPositions(BinaryReader reader, List<QueuedMessage> messages)
    {
        long position = 0;
        for (int next = 0; next < messages.Count;)
        {
            int count = reader.Read7BitEncodedInt();
            position += ReadSigned(reader);
            for (; count > 0; count--)
            {
                messages[next++].OrderBatch = position;
            }
        }
    }

    private static bool Follows(QueuedMessage before, QueuedMessage next) =>
        next.Index == before.Index + 1 && Between(before, next) == Changed.None;

    /// <summary>A message that a consumer has is saved as one that has come back.</summary>
    private static int MarksOf(QueuedMessage message) =>
        (2 * message.Returns) + (message.IsRedelivered || message.State == MessageState.Taken ? 1 : 0);

    private static Changed Between(QueuedMessage before, QueuedMessage next) =>
        (before.Stream == next.Stream ? Changed.None : Changed.Stream)
        | (before.Sequence == next.Sequence ? Changed.None : Changed.Sequence)
        | (before.ExpiresAt == next.ExpiresAt ? Changed.None : Changed.ExpiresAt)
        | (before.BodyBytes == next.BodyBytes ? Changed.None : Changed.BodyBytes)
        | (before.Magnitude == next.Magnitude ? Changed.None : Changed.Magnitude)
        | (MarksOf(before) == MarksOf(next) ? Changed.None : Changed.Marks)
        | (ReferenceEquals(before.Deaths, next.Deaths) ? Changed.None : Changed.Deaths);

    private static void WriteRun(BinaryWriter writer, QueuedMessage before, QueuedMessage first, int count, DeathCodec histories)
    {
        Changed changed = Between(before, first) | (count == 1 ? Changed.None : Changed.Count);
        writer.Write((byte)changed);
        If(Changed.Stream)?.Write7BitEncodedInt64(first.Stream.Number);
        If(Changed.Sequence)?.Write7BitEncodedInt64(ZigZag((long)first.Sequence - (long)before.Sequence));
        writer.Write7BitEncodedInt64(ZigZag(first.Index - (changed.HasFlag(Changed.Sequence) ? 0 : before.Index)));
        If(Changed.Count)?.Write7BitEncodedInt(count);
        If(Changed.ExpiresAt)?.Write7BitEncodedInt64(ZigZag(first.ExpiresAt - before.ExpiresAt));
        If(Changed.BodyBytes)?.Write7BitEncodedInt(first.BodyBytes);
        If(Changed.Magnitude)?.Write(first.Magnitude);
        If(Changed.Marks)?.Write7BitEncodedInt(MarksOf(first));
        if (changed.HasFlag(Changed.Deaths))
        {
            histories.Write(writer, first.Deaths);
        }

        BinaryWriter? If(Changed field) => changed.HasFlag(field) ? writer : null;
    }

    private static long ZigZag(long number) => (number << 1) ^ (number >> 63);

    private static long ReadSigned(BinaryReader reader) =>
        reader.Read7BitEncodedInt64() is var coded ? (coded >>> 1) ^ -(coded & 1) : 0;
}
