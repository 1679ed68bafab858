namespace Bft.Node;

/// <summary>The streams of a topic whose tips rose last, by their places in it: who reads along finds what is new without a look at all of them.</summary>
/// <remarks>One thread adds while any number read, without a lock. Whoever is further behind than this reaches looks at all once.</remarks>
internal sealed class RisenStreams
{
    private const int Length = 1024;

    private readonly int[] _places = new int[Length];
    private long _count;

    /// <summary>Rises so far.</summary>
    public long Count => Volatile.Read(ref _count);

    public void Add(int place)
    {
        Volatile.Write(ref _places[_count % Length], place);
        Volatile.Write(ref _count, _count + 1);
    }

    /// <param name="from">The first rise wanted.</param>
    /// <param name="to">The one behind the last; at most a <see cref="Count"/> that the caller has read.</param>
    /// <param name="into">Gets the places, some more than once.</param>
    /// <returns>False when some of them were overwritten.</returns>
    public bool TryRead(long from, long to, List<int> into)
    {
        for (long rise = Math.Max(from, to - Length); rise < to; rise++)
        {
            into.Add(Volatile.Read(ref _places[rise % Length]));
        }

        // The place of the first is written again before the count says so.
        return Count - from < Length;
    }
}
