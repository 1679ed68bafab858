using System.Text;

namespace Bft.Gateway.Amqp;

/// <summary>A table of arguments or headers, in the encoding in which it came. Its bytes have been checked.</summary>
internal readonly record struct FieldTable(ReadOnlyMemory<byte> Bytes)
{
    public IEnumerable<(string Name, FieldValue Value)> Entries
    {
        get
        {
            for (FieldReader reader = new(Bytes); !reader.IsEmpty;)
            {
                yield return (reader.ShortText(), reader.Value());
            }
        }
    }

    /// <summary>Returns the first value with a name, or null.</summary>
    public FieldValue? this[string name]
    {
        get
        {
            for (FieldReader reader = new(Bytes); !reader.IsEmpty;)
            {
                (ReadOnlyMemory<byte> found, FieldValue value) = (reader.Take(reader.U8()), reader.Value());
                if (found.Length == name.Length && (Ascii.Equals(found.Span, name)
                    || (!Ascii.IsValid(name) && WireText.Of(found.Span) == name)))
                {
                    return value;
                }
            }

            return null;
        }
    }

    public static FieldTable Of(params IEnumerable<(string Name, FieldValue Value)> entries) =>
        new(entries.Aggregate(new FieldWriter(), (writer, entry) => writer.ShortText(entry.Name).Value(entry.Value)).Written);

    public FieldTable Without(string name) => this[name] is null ? this : Of(Entries.Where(entry => entry.Name != name));

    /// <summary>Returns the table with an entry at its end, in place of all with that name.</summary>
    public FieldTable With(string name, FieldValue value) => new(
        new FieldWriter(Bytes.Length + name.Length + value.Bytes.Length + 6)
            .Raw(Without(name).Bytes.Span).ShortText(name).Value(value).Written);

    public FieldTable Sorted() => Bytes.IsEmpty ? default : Of(Entries.OrderBy(entry => entry.Name, StringComparer.Ordinal));
}
