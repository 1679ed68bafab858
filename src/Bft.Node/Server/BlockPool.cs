using System.Buffers;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace Bft.Node;

/// <summary>Gives Kestrel larger buffers than its own of 4 KiB, so that one system call moves several TLS records.</summary>
/// <remarks>Even an idle connection holds a block, so only a fixed number of them are large.</remarks>
internal sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    private const int SmallBytes = 16 * 1024;
    private const int LargeBytes = 64 * 1024;
    private const int LargeMax = 128;
    private const int FreeSmallMax = 512;

    // The block that was returned last is the most likely to be in the processor's cache.
    private readonly Stack<Block> _large = new(); // bound: LargeMax
    private readonly Stack<Block> _small = new(); // bound: FreeSmallMax
    private readonly Lock _lock = new();
    private int _largeCount;

    public override int MaxBufferSize => SmallBytes;

    /// <summary>All of Kestrel shares one.</summary>
    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, SmallBytes);
        lock (_lock)
        {
            if (_large.TryPop(out Block? block))
            {
                return block;
            }

            if (Volatile.Read(ref _largeCount) < LargeMax)
            {
                return new LargeBlock(this);
            }

            return _small.TryPop(out block) ? block : new Block(this, SmallBytes);
        }
    }

    protected override void Dispose(bool disposing)
    {
    }

    private void Return(Block block)
    {
        lock (_lock)
        {
            if (block is LargeBlock)
            {
                _large.Push(block);
            }
            else if (_small.Count < FreeSmallMax)
            {
                _small.Push(block);
            }
        }
    }

    private class Block(BlockPool pool, int bytes) : IMemoryOwner<byte>
    {
        // Sockets and TLS pin what they are given, which would fragment the ordinary heap. But the pinned heap is never
        // compacted, so a burst of small blocks there would take its memory from everything else for good.
        public Memory<byte> Memory { get; } = bytes == SmallBytes
            ? GC.AllocateUninitializedArray<byte>(bytes)
            : MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(bytes, pinned: true), 0, bytes);

        protected BlockPool Pool => pool;

        public void Dispose() => pool.Return(this);
    }

    private sealed class LargeBlock : Block
    {
        public LargeBlock(BlockPool pool)
            : base(pool, LargeBytes) => Interlocked.Increment(ref pool._largeCount);

#pragma warning disable MA0055 // A pipe that is never completed does not return its blocks, and the pool would run out.
        ~LargeBlock() => Interlocked.Decrement(ref Pool._largeCount);
#pragma warning restore MA0055
    }
}
