using System.Globalization;

namespace Bft.Protocol.Ordering;

/// <summary>The place of a message in an ordered topic. It is the same for the publisher and for every reader.</summary>
/// <param name="Batch">The number of batches that come before the message's batch. Deleted ones still count.</param>
/// <param name="Index">The message's position in its batch, from 0.</param>
public readonly record struct OrderPosition(long Batch, int Index = 0) : IComparable<OrderPosition>
{
    /// <summary>The highest value of <see cref="Batch"/>. JSON and JavaScript hold such numbers exactly.</summary>
    public const long BatchMax = (1L << 53) - 1;

    public static bool operator <(OrderPosition left, OrderPosition right) => left.CompareTo(right) < 0;

    public static bool operator >(OrderPosition left, OrderPosition right) => left.CompareTo(right) > 0;

    public static bool operator <=(OrderPosition left, OrderPosition right) => left.CompareTo(right) <= 0;

    public static bool operator >=(OrderPosition left, OrderPosition right) => left.CompareTo(right) >= 0;

    /// <summary>Reads what <see cref="ToString"/> returns, or a batch's number alone.</summary>
    public static bool TryParse(string? text, out OrderPosition position)
    {
        position = default;
        string[] parts = text?.Split(':') ?? [];
        if (parts.Length is not (1 or 2)
            || !long.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out long batch) || batch > BatchMax
            || !int.TryParse(parts.ElementAtOrDefault(1) ?? "0", NumberStyles.None, CultureInfo.InvariantCulture, out int index))
        {
            return false;
        }

        position = new OrderPosition(batch, index);
        return true;
    }

    public int CompareTo(OrderPosition other) => (Batch, Index).CompareTo((other.Batch, other.Index));

    /// <summary>Returns <c>batch:index</c>.</summary>
    public override string ToString() => FormattableString.Invariant($"{Batch}:{Index}");
}
