namespace Bft.Gateway;

/// <summary>Names a run, which is the time from one claim of a gateway's process to its end. A later one has a higher id.</summary>
internal readonly record struct RunId(long Counter, long Random)
{
    private const int RandomBits = 23;

    /// <summary>G2: two runs with the same place never live at the same time. It is the upper part of the second number.</summary>
    public long Place => Random >> RandomBits;

    /// <summary>Returns the second number of a run, from any two numbers that are not negative.</summary>
    public static long RandomOf(long place, long random) => (place >> RandomBits << RandomBits) | (random % (1 << RandomBits));

    public static bool operator <(RunId left, RunId right) =>
        (left.Counter, left.Random).CompareTo((right.Counter, right.Random)) < 0;

    public static bool operator >(RunId left, RunId right) => right < left;
}

internal enum RecordKind : byte
{
    /// <summary>A run announces itself, so that older ones stop.</summary>
    Claim = 1,

    /// <summary>All values.</summary>
    Snapshot = 2,

    /// <summary>The values that have changed since the run's previous record.</summary>
    Change = 3,

    /// <summary>A standby asks the newest run to write a record twice a second from now on. It names no run.</summary>
    Probe = 4,
}

/// <summary>One message in a gateway's own topic: a record, or a part of one. docs/design/wire.md has the format.</summary>
/// <param name="Kind">What the record holds.</param>
/// <param name="IsLast">Whether the run has stopped after this record.</param>
/// <param name="Run">Who wrote it.</param>
/// <param name="Number">Counts the run's records. Its claim has the number 0.</param>
internal sealed record StateRecord(RecordKind Kind, bool IsLast, RunId Run, long Number)
{
    private const byte Version = 1;
    private const int HeadBytes = 35;

    public int Part { get; init; }

    public int Parts { get; init; } = 1;

    public byte[] Content { get; init; } = [];

    public bool HasValues => Kind is RecordKind.Snapshot or RecordKind.Change;

    public bool IsLastPart => Part == Parts - 1;

    /// <summary>Returns the messages of a record with these values, of which null is a deletion.</summary>
    /// <remarks>It makes one at a time, because a snapshot can be larger than an array.</remarks>
    public IEnumerable<byte[]> Encode(IEnumerable<KeyValuePair<string, byte[]?>> values, int partBytesMax)
    {
        List<byte[]> pieces = [];
        foreach ((string key, byte[]? value) in values)
        {
            pieces.Add(Binary.Write(writer =>
            {
                writer.Write(key);
                writer.Write7BitEncodedInt(value is null ? 0 : value.Length + 1);
            }));
            pieces.Add(value ?? []);
        }

        using JoinedStream content = new(pieces);
        int parts = (int)Math.Max(1, (content.Length + partBytesMax - 1) / partBytesMax);
        for (int part = 0; part < parts; part++)
        {
            byte[] message = new byte[HeadBytes + Math.Min(partBytesMax, content.Length - content.Position)];
            using BinaryWriter writer = new(new MemoryStream(message));
            writer.Write(Version);
            writer.Write((byte)Kind);
            writer.Write(IsLast);
            writer.Write(Run.Counter);
            writer.Write(Run.Random);
            writer.Write(Number);
            writer.Write(part);
            writer.Write(parts);
            content.ReadExactly(message, HeadBytes, message.Length - HeadBytes);
            yield return message;
        }
    }

    /// <summary>Returns null for a message that is no record.</summary>
    /// <exception cref="FormatException">A newer release has written the record.</exception>
    public static StateRecord? TryParse(ReadOnlyMemory<byte> message)
    {
        if (message.Length < HeadBytes)
        {
            return null;
        }

        using BinaryReader reader = new(new MemoryStream(message[..HeadBytes].ToArray()));
        if (reader.ReadByte() is var version and not Version)
        {
            throw new FormatException($"It has the format {version}, which a newer release has written.");
        }

        StateRecord record = new(
            (RecordKind)reader.ReadByte(), reader.ReadBoolean(), new(reader.ReadInt64(), reader.ReadInt64()), reader.ReadInt64())
        {
            Part = reader.ReadInt32(),
            Parts = reader.ReadInt32(),
            Content = message[HeadBytes..].ToArray(),
        };
        return Enum.IsDefined(record.Kind) && record.Part >= 0 && record.Part < record.Parts ? record : null;
    }

    /// <summary>Applies the joined content of a record's parts.</summary>
    /// <exception cref="FormatException">The content is damaged.</exception>
    public static void Apply(List<byte[]> parts, Dictionary<string, byte[]> values) => Binary.Read(new JoinedStream(parts), reader =>
    {
        while (!reader.IsAtEnd())
        {
            (string key, int length) = (reader.ReadString(), reader.Read7BitEncodedInt());
            values.Remove(key);
            if (length > 0)
            {
                values[key] = reader.ReadExactly(length - 1);
            }
        }

        return values;
    });
}
