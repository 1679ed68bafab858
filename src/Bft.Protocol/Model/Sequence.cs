namespace Bft.Protocol.Model;

/// <summary>The number of a batch within its stream. Numbers start at 0 and have no gaps (P1).</summary>
public readonly record struct Sequence : IComparable<Sequence>
{
    /// <summary>The highest sequence number that is accepted from the network. No real stream reaches it.</summary>
    public const ulong MaxValue = (1UL << 62) - 1;

    /// <summary>Sums of a named sequence and windows are sequences, too: what a peer names must not make its reader throw.</summary>
    private const ulong SumMax = 2 * MaxValue;

    public Sequence(ulong value)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value, SumMax);
        Value = value;
    }

    public static Sequence Zero => default;

    public ulong Value { get; }

    public bool IsFirst => Value == 0;

    public Sequence Following => new(Value + 1);

    /// <exception cref="OverflowException">This is the first sequence.</exception>
    public Sequence Preceding => new(Value - 1);

    public static bool operator <(Sequence left, Sequence right) => left.Value < right.Value;

    public static bool operator >(Sequence left, Sequence right) => left.Value > right.Value;

    public static bool operator <=(Sequence left, Sequence right) => left.Value <= right.Value;

    public static bool operator >=(Sequence left, Sequence right) => left.Value >= right.Value;

    /// <summary>Creates a sequence number from untrusted input. Returns false above <see cref="MaxValue"/>.</summary>
    public static bool TryCreate(ulong value, out Sequence sequence)
    {
        bool legal = value <= MaxValue;
        sequence = legal ? new Sequence(value) : default;
        return legal;
    }

    public int CompareTo(Sequence other) => Value.CompareTo(other.Value);

    public override int GetHashCode() => unchecked((int)(Value ^ (Value >> 32)));

    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
