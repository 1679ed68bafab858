namespace Bft.Protocol.Model;

/// <summary>
/// Identifies a publisher's session. Each incarnation has its own stream, and later ones compare as greater.
/// </summary>
/// <param name="Counter">
/// At least the publisher's clock in Unix milliseconds, and greater than any earlier counter that it knows of. Each restore
/// of the cluster from backups adds 2^44.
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

    /// <summary>B2: the counters of one era. So many milliseconds reach the year 2527.</summary>
    internal const ulong EraLength = 1UL << 44;

    public static bool operator <(Incarnation left, Incarnation right) => left.CompareTo(right) < 0;

    public static bool operator >(Incarnation left, Incarnation right) => left.CompareTo(right) > 0;

    public static bool operator <=(Incarnation left, Incarnation right) => left.CompareTo(right) <= 0;

    public static bool operator >=(Incarnation left, Incarnation right) => left.CompareTo(right) >= 0;

    /// <summary>Returns the time that a counter stands for, in milliseconds since 1970.</summary>
    public static long TimeOf(ulong counter) => (long)(counter % EraLength);

    public int CompareTo(Incarnation other)
    {
        int order = Counter.CompareTo(other.Counter);
        return order != 0 ? order : Random.CompareTo(other.Random);
    }

    public override int GetHashCode() => unchecked((int)(Counter ^ (Counter >> 32) ^ Random ^ (Random >> 32)));

    public override string ToString() => $"{Counter:x16}{Random:x16}";
}
