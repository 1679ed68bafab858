using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>B4: the stretches of slots that a closed stream lacks between those that it has. Immutable.</summary>
/// <remarks>Almost all streams have none. The holes are sorted, and neither overlap nor touch.</remarks>
internal sealed class Holes
{
    private const int HoleBytes = 16;

    // bound: a hole ends at a batch that was certified before a restore, and costs a round of fetches
    private readonly (Sequence From, Sequence End)[] _holes;

    private Holes((Sequence From, Sequence End)[] holes) => _holes = holes;

    public static Holes None { get; } = new([]);

    public int Count => _holes.Length;

    /// <summary>The slot above the last hole, or 0 without any.</summary>
    public Sequence End => _holes is [.., var last] ? last.End : Sequence.Zero;

    public int Length => 4 + (Count * HoleBytes);

    /// <summary>Returns null if the holes are out of order.</summary>
    public static Holes? TryRead(ref StatementReader reader, int bytesMax)
    {
        (Sequence From, Sequence End)[] holes = new (Sequence, Sequence)[reader.Count(bytesMax / HoleBytes)];
        for (int i = 0; i < holes.Length; i++)
        {
            holes[i] = (reader.Sequence(), reader.Sequence());
            if (holes[i].From >= holes[i].End || (i > 0 && holes[i].From <= holes[i - 1].End))
            {
                return null;
            }
        }

        return holes is [] ? None : new Holes(holes);
    }

    public void Write(ref StatementWriter writer)
    {
        writer.U32((uint)Count);
        foreach ((Sequence from, Sequence end) in _holes)
        {
            writer.U64(from.Value);
            writer.U64(end.Value);
        }
    }

    /// <summary>Returns the slot, or the end of the hole in which it lies.</summary>
    public Sequence Pass(Sequence slot)
    {
        foreach ((Sequence from, Sequence end) in _holes)
        {
            if (from <= slot && slot < end)
            {
                return end;
            }
        }

        return slot;
    }

    /// <summary>Returns how many slots below this one lie in holes.</summary>
    public ulong CountBelow(Sequence slot)
    {
        ulong count = 0;
        foreach ((Sequence from, Sequence end) in _holes)
        {
            count += Math.Min(slot.Value, end.Value) - Math.Min(slot.Value, from.Value);
        }

        return count;
    }

    /// <summary>Returns the slot that would have this number if the holes were closed up.</summary>
    public Sequence SlotNumbered(ulong number)
    {
        foreach ((Sequence from, Sequence end) in _holes)
        {
            if (from.Value <= number)
            {
                number += end.Value - from.Value;
            }
        }

        return new Sequence(number);
    }

    public Holes With(Sequence from, Sequence end)
    {
        foreach ((Sequence From, Sequence End) hole in _holes)
        {
            if (hole.From <= end && from <= hole.End)
            {
                from = hole.From < from ? hole.From : from;
                end = hole.End > end ? hole.End : end;
            }
        }

        return new([.. _holes.Where(hole => hole.End < from), (from, end), .. _holes.Where(hole => hole.From > end)]);
    }

    /// <summary>Returns what is left of the holes from a slot on.</summary>
    public Holes From(Sequence slot) => End <= slot
        ? None
        : new([.. _holes.Where(hole => hole.End > slot).Select(hole => (hole.From < slot ? slot : hole.From, hole.End))]);
}
