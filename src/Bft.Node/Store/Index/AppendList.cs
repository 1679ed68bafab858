namespace Bft.Node;

/// <summary>A list that one thread appends to while any number read.</summary>
/// <remarks>It is a struct because each stream has several. Keep it in a field that is not readonly, and never copy it.</remarks>
internal struct AppendList<T>()
{
    private const int ChunkBits = 9;
    private const int ChunkLength = 1 << ChunkBits;

    // T[] as long as one chunk is enough, as for most streams of most publishers, and no larger than it must be; T[][] beyond.
    private object _chunks = Array.Empty<T>();
    private long _count;

    public long Count => Volatile.Read(ref _count);

    /// <param name="index">Below a <see cref="Count"/> that the caller has read.</param>
    public T this[long index] => Volatile.Read(ref _chunks) is var chunks && chunks is T[] only ? only[index] : Volatile.Read(ref ((T[][])chunks)[index >> ChunkBits])[index & (ChunkLength - 1)];

    public void Add(T item)
    {
        int chunk = (int)(_count >> ChunkBits);
        int offset = (int)(_count & (ChunkLength - 1));
        if (chunk == 0)
        {
            T[] only = (T[])_chunks;
            if (offset == only.Length)
            {
                // Readers of the old array go on with it: what they may read in it stays.
                Array.Resize(ref only, Math.Clamp(4 * offset, 1, ChunkLength));
            }

            only[offset] = item;
            Volatile.Write(ref _chunks, only);
        }
        else
        {
            T[][] chunks = _chunks as T[][] ?? [(T[])_chunks];
            if (chunk == chunks.Length)
            {
                Array.Resize(ref chunks, 2 * chunk);
            }

            (chunks[chunk] ??= new T[ChunkLength])[offset] = item;
            Volatile.Write(ref _chunks, chunks);
        }

        Volatile.Write(ref _count, _count + 1);
    }
}
