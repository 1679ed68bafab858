using System.Globalization;

namespace Bft.Amqp.Tests.Support;

/// <summary>Named values in order: a field table, the arguments of a method, or the properties of a message.</summary>
/// <remarks>In a field table, the C# type of a value chooses its AMQP type. See <see cref="RawWriter.Field"/>.</remarks>
internal sealed class Table : List<(string Name, object? Value)>
{
    public Table()
    {
    }

    public Table(IEnumerable<(string Name, object? Value)> entries)
        : base(entries)
    {
    }

    /// <summary>Gets the first value of this name or null, and replaces or adds one.</summary>
    public object? this[string name]
    {
        get => Find(entry => entry.Name == name).Value;
        set
        {
            if (FindIndex(entry => entry.Name == name) is >= 0 and int index)
            {
                this[index] = (name, value);
            }
            else
            {
                Add((name, value));
            }
        }
    }

    public bool Has(string name) => Exists(entry => entry.Name == name);

    public bool Is(string name) => this[name] is true;

    public string Text(string name) => this[name] as string ?? "";

    public long Number(string name) => Convert.ToInt64(this[name], CultureInfo.InvariantCulture);

    public Table Nested(string name) => this[name] as Table ?? [];

    public Table With(string name, object? value) => new(this) { [name] = value };

    public Table Without(string name) => new(this.Where(entry => entry.Name != name));

    /// <summary>Returns a copy in which every string is replaced, also in nested tables and arrays.</summary>
    public Table MapStrings(Func<string, string> map) => new(this.Select(entry => (entry.Name, Map(entry.Value, map))));

    /// <summary>Shows the type of each value too, so two tables have the same text only if they are equal.</summary>
    public override string ToString() => $"{{{string.Join(' ', this.Select(entry => $"{entry.Name}={Show(entry.Value)}"))}}}";

    private static object? Map(object? value, Func<string, string> map) => value switch
    {
        string text => map(text),
        Table table => table.MapStrings(map),
        object?[] array => array.Select(item => Map(item, map)).ToArray(),
        _ => value,
    };

    private static string Show(object? value) => value switch
    {
        null => "void",
        string text => $"'{text}'",
        byte[] bytes => $"0x{Convert.ToHexString(bytes)}",
        object?[] array => $"[{string.Join(' ', array.Select(Show))}]",
        DateTimeOffset time => $"@{time.ToUnixTimeSeconds()}",
        Table or bool or long => $"{value}",
        _ => $"({value.GetType().Name}){value}",
    };
}
