namespace Bft.Gateway.Amqp;

/// <summary>Writes or reads the death histories of one page, in which each name and each history stands only once.</summary>
/// <remarks>The dead letters of several queues arrive in turns, so it is not enough to compare a letter with the last.</remarks>
internal sealed class DeathCodec
{
    private const int NumberBytesMax = 32;

    private readonly OrderedDictionary<string, bool> _names = new(StringComparer.Ordinal); // bound: one page
    private readonly OrderedDictionary<DeathHistory, bool> _histories = // bound: one page
        new(ReferenceEqualityComparer.Instance);

    private enum Form : byte
    {
        None,
        PlainNames,
        PlainNamesAndCopies,
        NumberedNames,
        Repeated,
        NumberedNamesAndSource,
    }

    /// <summary>Returns the most that a letter with this history adds to a page. A character takes up to two bytes.</summary>
    public static int BytesMaxOf(DeathHistory history) =>
        NumberBytesMax + (2 * (history.Exchange.Length + (history.RoutingKey?.Length ?? 0) + (history.LastSource?.Length ?? 0)))
        + history.Deaths.Sum(death =>
            NumberBytesMax + (2 * (death.Queue.Length + (death.Exchange?.Length ?? 0) + (death.RoutingKey?.Length ?? 0))));

    public void Write(BinaryWriter writer, DeathHistory? history)
    {
        if (history is null)
        {
            writer.Write((byte)Form.None);
            return;
        }

        if (!_histories.TryAdd(history, true, out int earlier))
        {
            writer.Write((byte)Form.Repeated);
            writer.Write7BitEncodedInt(earlier);
            return;
        }

        writer.Write((byte)(history.LastSource is null ? Form.NumberedNames : Form.NumberedNamesAndSource));
        writer.Write7BitEncodedInt(history.Deaths.Count);
        foreach (Death death in history.Deaths)
        {
            WriteName(writer, death.Queue);
            writer.Write((byte)death.Cause);
            writer.Write7BitEncodedInt64(death.Time);
            WriteName(writer, death.Exchange);
            WriteName(writer, death.RoutingKey);
            writer.Write7BitEncodedInt64(death.Count);
        }

        WriteName(writer, history.Exchange);
        WriteName(writer, history.RoutingKey);
        writer.Write7BitEncodedInt(history.Copies);
        if (history.LastSource is not null)
        {
            WriteName(writer, history.LastSource);
        }
    }

    /// <summary>Returns null for a message that is no dead letter.</summary>
    public DeathHistory? Read(BinaryReader reader) => (Form)reader.ReadByte() switch
    {
        Form.None => null,
        Form.PlainNames => ReadHistory(reader, reader.ReadString, reader.ReadOptional),
        Form.PlainNamesAndCopies =>
            ReadHistory(reader, reader.ReadString, reader.ReadOptional) with { Copies = reader.Read7BitEncodedInt() },
        Form.NumberedNames => ReadNumbered(reader, hasSource: false),
        Form.NumberedNamesAndSource => ReadNumbered(reader, hasSource: true),
        Form.Repeated => _histories.GetAt(reader.Read7BitEncodedInt()).Key,
        _ => throw Damaged(),
    };

    private static FormatException Damaged() => new("A saved dead letter is damaged.");

    private static DeathHistory ReadHistory(BinaryReader reader, Func<string> readName, Func<string?> readOptional)
    {
        Death[] deaths = [.. Enumerable.Range(0, reader.Read7BitEncodedInt()).Select(_ => new Death(
            readName(), (DeathCause)reader.ReadByte(), reader.Read7BitEncodedInt64(), readOptional(), readOptional(),
            reader.Read7BitEncodedInt64()))];
        return new(deaths, readName(), readOptional());
    }

    private DeathHistory ReadNumbered(BinaryReader reader, bool hasSource)
    {
        DeathHistory history = ReadHistory(reader, () => ReadName(reader) ?? throw Damaged(), () => ReadName(reader));
        history = history with { Copies = reader.Read7BitEncodedInt(), LastSource = hasSource ? ReadName(reader) : null };
        _histories.Add(history, true);
        return history;
    }

    /// <summary>Names are numbered from 1, and the text follows the first use of its number. 0 stands for none.</summary>
    private void WriteName(BinaryWriter writer, string? name)
    {
        int index = -1;
        bool isNew = name is not null && _names.TryAdd(name, true, out index);
        writer.Write7BitEncodedInt(index + 1);
        if (isNew)
        {
            writer.Write(name!);
        }
    }

    private string? ReadName(BinaryReader reader)
    {
        int index = reader.Read7BitEncodedInt() - 1;
        if (index == _names.Count)
        {
            _names.Add(reader.ReadString(), true);
        }

        return index < 0 ? null : _names.GetAt(index).Key;
    }
}
