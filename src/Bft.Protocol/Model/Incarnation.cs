namespace Bft.Protocol.Model;

/// <summary>
/// Identifies a publisher's session. Each incarnation has its own stream, and later ones compare as greater.
/// </summary>
/// <param name="Counter">
/// At least the publisher's clock in Unix milliseconds, and greater than any earlier counter that it knows of.
/// </param>
/// <param name="Random">Random bits that distinguish two sessions with the same counter.</param>
public readonly record struct Incarnation(ulong Counter, ulong Random) : IComparable<Incarnation>
{
    /// <summary>
    /// How far a counter may be ahead of a witness's clock and still be accepted: one day, in milliseconds.
    /// </summary>
    public const ulong AheadMax = 24UL * 60 * 60 * 1000;

    /// <summary>The encoded length, in bytes.</summary>
    public const int Length = 16;

    public static bool operator <(Incarnation left, Incarnation right) => left.CompareTo(right) < 0;

    public static bool operator >(Incarnation left, Incarnation right) => left.CompareTo(right) > 0;

    public static bool operator <=(Incarnation left, Incarnation right) => left.CompareTo(right) <= 0;

    public static bool operator >=(Incarnation left, Incarnation right) => left.CompareTo(right) >= 0;

    public int CompareTo(Incarnation other)
    {
        int order = Counter.CompareTo(other.Counter);
        return order != 0 ? order : Random.CompareTo(other.Random);
    }

    public override int GetHashCode() => unchecked((int)(Counter ^ (Counter >> 32) ^ Random ^ (Random >> 32)));

    public override string ToString() => $"{Counter:x16}{Random:x16}";
}
