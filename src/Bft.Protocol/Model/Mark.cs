namespace Bft.Protocol.Model;

/// <summary>The commit number of a witness's journal. It only increases, also across restarts.</summary>
internal readonly record struct Mark(ulong Value) : IComparable<Mark>
{
    public static bool operator <(Mark left, Mark right) => left.Value < right.Value;

    public static bool operator >(Mark left, Mark right) => left.Value > right.Value;

    public static bool operator <=(Mark left, Mark right) => left.Value <= right.Value;

    public static bool operator >=(Mark left, Mark right) => left.Value >= right.Value;

    public int CompareTo(Mark other) => Value.CompareTo(other.Value);

    public override int GetHashCode() => unchecked((int)(Value ^ (Value >> 32)));

    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
