using System.Text;

namespace Bft.Protocol.Model;

/// <summary>
/// The name of a topic: 1 to 255 bytes of UTF-8 without control characters. Names are case-sensitive.
/// </summary>
public readonly record struct Topic : IComparable<Topic>
{
    /// <summary>The maximum length of a name, in bytes of UTF-8.</summary>
    public const int LengthMax = 255;

    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    private readonly string? _name;

    /// <summary>Creates a topic from its name.</summary>
    /// <exception cref="ArgumentException">
    /// The name is empty or too long, or contains control characters or unpaired surrogates.
    /// </exception>
    public Topic(string name)
    {
        if (WhyIllegal(name) is { } reason)
        {
            throw new ArgumentException(reason, nameof(name));
        }

        _name = name;
    }

    /// <summary>The topic's name.</summary>
    /// <exception cref="InvalidOperationException">This is <c>default(Topic)</c>, which has no name.</exception>
    public string Name => _name ?? throw new InvalidOperationException("default(Topic) has no name. Use new Topic(name).");

    /// <summary>The length of the name, in bytes of UTF-8.</summary>
    public int Length => Encoding.UTF8.GetByteCount(Name);

    public static bool operator <(Topic left, Topic right) => left.CompareTo(right) < 0;

    public static bool operator >(Topic left, Topic right) => left.CompareTo(right) > 0;

    public static bool operator <=(Topic left, Topic right) => left.CompareTo(right) <= 0;

    public static bool operator >=(Topic left, Topic right) => left.CompareTo(right) >= 0;

    /// <summary>Returns a sentence that says why the name is invalid, or null if it is valid.</summary>
    public static string? WhyIllegal(string? name)
    {
        if (string.IsNullOrEmpty(name))
        {
            return "A topic name must not be empty.";
        }

        if (name.Length > LengthMax)
        {
            return $"A topic name must be at most {LengthMax} bytes of UTF-8.";
        }

        for (int i = 0; i < name.Length; i++)
        {
            bool pair = char.IsHighSurrogate(name[i]) && i + 1 < name.Length && char.IsLowSurrogate(name[i + 1]);
            if (char.IsControl(name[i]) || (char.IsSurrogate(name[i]) && !pair))
            {
                return "A topic name must not contain control characters or unpaired surrogates.";
            }

            i += pair ? 1 : 0;
        }

        return Encoding.UTF8.GetByteCount(name) > LengthMax ? $"A topic name must be at most {LengthMax} bytes of UTF-8." : null;
    }

    /// <summary>Reads a topic name from UTF-8 bytes. Returns false if the name is invalid.</summary>
    public static bool TryParse(ReadOnlySpan<byte> utf8, out Topic topic)
    {
        topic = default;
        if (utf8.Length is 0 or > LengthMax || !System.Text.Unicode.Utf8.IsValid(utf8))
        {
            return false;
        }

        string name = StrictUtf8.GetString(utf8);
        if (WhyIllegal(name) is not null)
        {
            return false;
        }

        topic = new Topic(name);
        return true;
    }

    /// <summary>Writes the name as UTF-8 and returns the number of bytes written.</summary>
    public int CopyTo(Span<byte> destination) => Encoding.UTF8.GetBytes(Name, destination);

    public int CompareTo(Topic other) => string.CompareOrdinal(_name, other._name);

    public override string ToString() => _name ?? "(none)";
}
