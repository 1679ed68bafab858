namespace Bft.Protocol.Model;

/// <summary>Names one run of a witness process; durable before the run's first ack. A later run has a higher number, also after the memory of earlier ones is lost (W9).</summary>
/// <param name="Value">The clock when the run began, in milliseconds since 1970, times 65,536, and 16 random bits.</param>
internal readonly record struct Run(ulong Value)
{
    private const int RandomBits = 16;

    /// <summary>Of the run that begins now.</summary>
    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    /// <param name="random">Tells two processes apart that begin at once, on copies of one disk.</param>
    public static Run At(long nowMs, ushort random) => new(((ulong)nowMs << RandomBits) | random);

    /// <summary>What the clock said when it began. Unit: milliseconds since 1970.</summary>
    public ulong BeganMs => Value >> RandomBits;

    /// <summary>A higher number, the next one or so many further; the highest one has none.</summary>
    public Run Following(ushort further = 0) => new(Value < ulong.MaxValue - further ? Value + 1 + further : ulong.MaxValue);

    public static bool operator <(Run left, Run right) => left.Value < right.Value;

    public static bool operator >(Run left, Run right) => left.Value > right.Value;

    public override int GetHashCode() => unchecked((int)(Value ^ (Value >> 32)));

    public override string ToString() => Value.ToString("x16", System.Globalization.CultureInfo.InvariantCulture);
}
