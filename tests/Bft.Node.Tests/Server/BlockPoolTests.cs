using System.Buffers;

namespace Bft.Node.Tests.Server;

public sealed class BlockPoolTests
{
    [Fact]
    public void A_buffer_is_used_again_however_many_were_before()
    {
        using BlockPool pool = new();
        for (int i = 0; i < 5000; i++)
        {
            pool.Rent().Dispose();
        }

        IMemoryOwner<byte> last = pool.Rent();
        last.Dispose();
        Assert.Same(last, pool.Rent());
    }

    [Fact]
    public void Many_connections_take_only_8_MiB_in_large_blocks()
    {
        using BlockPool pool = new();

        IMemoryOwner<byte>[] held = [.. Enumerable.Range(0, 1000).Select(_ => pool.Rent())];

        Assert.Equal(8 << 20, held.Select(block => block.Memory.Length).Where(bytes => bytes > pool.MaxBufferSize).Sum());
    }
}
