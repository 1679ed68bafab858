using Bft.Storage;

namespace Bft.Node;

/// <summary>Reads objects in blocks, keeps the blocks used last, and reads ahead of a sequential reader. Thread-safe.</summary>
/// <param name="store">Where the objects are.</param>
/// <param name="blockBytes">The size of the smallest ranged read.</param>
internal sealed class BlockCache(IObjectStore store, int blockBytes)
{
    public const int BlocksMax = 48;

    /// <summary>One request reads so many blocks ahead, because it costs both ends about as much as a block's bytes.</summary>
    private const int RunBlocks = 8;

    private const int ReadAheadBlocks = 16;

    /// <summary>With more blocks that nobody has read yet, readers would push each other's out of the cache.</summary>
    private const int UnreadMax = 32;

    /// <summary>The most reads that nobody waits for. The other blocks are left to the threads that wait.</summary>
    private const int BackgroundMax = 16;

    private readonly Lock _lock = new();
    private readonly List<Block> _blocks = []; // bound: BlocksMax; the one used last is at the end

    /// <summary>Fills the destination up to the object's end.</summary>
    /// <returns>The number of bytes read, or null if there is no such object.</returns>
    /// <exception cref="ObjectStoreException">The store failed, or this thread may not wait for it.</exception>
    public int? Read(string key, long length, long offset, Span<byte> destination)
    {
        int total = 0;
        while (total < destination.Length && offset + total < length)
        {
            Block block = Take(key, length, (offset + total) / blockBytes);
            try
            {
                if (StoreWaiting.For(block.Loading) is not { } loaded)
                {
                    return null;
                }

                int from = (int)((offset + total) % blockBytes);
                int count = Math.Min(loaded - from, destination.Length - total);
                if (count <= 0)
                {
                    break;
                }

                block.Bytes.AsSpan(from, count).CopyTo(destination[total..]);
                total += count;
            }
            finally
            {
                lock (_lock)
                {
                    block.Readers--;
                }
            }
        }

        return total;
    }

    /// <summary>Makes the next reads of an object go to the store.</summary>
    public void Forget(string key)
    {
        lock (_lock)
        {
            foreach (Block block in _blocks.Where(block => block.Key == key))
            {
                block.Key = null;
            }
        }
    }

    private Block Take(string key, long length, long index)
    {
        lock (_lock)
        {
            Block? block = Find(key, index);
            bool mayRead = StoreWaiting.IsAllowed || block?.Loading.IsCompleted == true;
            block ??= mayRead || HasRoomInBackground(1) ? Load(key, length, index, 1) : null;
            if (block is not null)
            {
                _blocks.Remove(block);
                _blocks.Add(block);
            }

            if (block is null || !mayRead)
            {
                throw new ObjectStoreException("the record has not been fetched from the object store yet.");
            }

            block.Readers++;
            if (!block.WasRead && Find(key, index - 1) is { WasRead: true })
            {
                ReadAhead(key, length, index);
            }

            block.WasRead = true;
            return block;
        }
    }

    /// <summary>A read that failed, or found no object, is tried again.</summary>
    private Block? Find(string key, long index)
    {
        for (int i = _blocks.Count - 1; i >= 0; i--)
        {
            if (_blocks[i] is var block && block.Index == index && block.Key == key && !block.HasFailed)
            {
                return block;
            }
        }

        return null;
    }

    private bool HasRoomInBackground(int count) => _blocks.Count(block => !block.Loading.IsCompleted) + count <= BackgroundMax;

    /// <summary>Starts the runs of missing blocks that fit wholly into the window after a block.</summary>
    private void ReadAhead(string key, long length, long index)
    {
        // What was fetched for this reader must outlast the blocks that readers have left behind.
        foreach (Block ahead in _blocks.FindAll(block => block.Index > index && !block.WasRead && block.Key == key))
        {
            _blocks.Remove(ahead);
            _blocks.Add(ahead);
        }

        (int run, int window) = store.IsSlow ? (1, 1) : (RunBlocks, ReadAheadBlocks);
        long end = (length + blockBytes - 1) / blockBytes;
        for (long first = index + 1; first < end && first + run <= index + 1 + window; first++)
        {
            int count = 0;
            while (count < run && first + count < end && Find(key, first + count) is null)
            {
                count++;
            }

            if (count > 0 && (!HasRoomInBackground(count) || _blocks.Count(block => !block.WasRead) + count > UnreadMax
                || Load(key, length, first, count) is null))
            {
                return;
            }
        }
    }

    /// <summary>Starts one request for as many of the blocks as the cache has room for, and returns the first.</summary>
    private Block? Load(string key, long length, long first, int count)
    {
        List<byte[]> buffers = [];
        while (buffers.Count < count)
        {
            Block? unused = _blocks.Find(block => block.IsFree && (block.Key is null || block.HasFailed));
            if (unused is null && _blocks.Count + buffers.Count == BlocksMax && (unused = _blocks.Find(block => block.IsFree)) is null)
            {
                break;
            }

            _blocks.Remove(unused!);
            buffers.Add(unused?.Bytes ?? GC.AllocateUninitializedArray<byte>(blockBytes));
        }

        if (buffers.Count == 0)
        {
            return null;
        }

        Task<int?>[] loading = store.ReadPieces(key, first * blockBytes,
            [.. buffers.Select((bytes, i) => bytes.AsMemory(0, (int)Math.Min(blockBytes, length - ((first + i) * blockBytes))))]);
        _blocks.AddRange(buffers.Select((bytes, i) => new Block(first + i, bytes, loading[i]) { Key = key }));
        return _blocks[^buffers.Count];
    }

    private sealed class Block(long index, byte[] bytes, Task<int?> loading)
    {
        public string? Key { get; set; }

        public long Index => index;

        public byte[] Bytes => bytes;

        public Task<int?> Loading => loading;

        public int Readers { get; set; }

        public bool WasRead { get; set; }

        public bool IsFree => Readers == 0 && loading.IsCompleted;

        public bool HasFailed => loading.IsCompleted && (loading.Exception is not null || StoreWaiting.For(loading) is null);
    }
}
