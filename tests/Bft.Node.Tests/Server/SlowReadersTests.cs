using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;

namespace Bft.Node.Tests.Server;

public sealed class SlowReadersTests
{
    private static readonly PublicKey[] Keys = [.. Enumerable.Range(1, 3).Select(key => new PublicKey(Enumerable.Repeat((byte)key, PublicKey.Length).ToArray()))];
    private readonly SlowReaders _slow = new(EdgeLimits.Default with { ResponseBufferBytes = 100, UnsentBytesPerIdentityMax = 1000, UnsentBytesMax = 1500 }, TimeProvider.System);

    [Fact]
    public void A_key_holds_so_much_and_its_longest_waits_end_for_the_next()
    {
        SlowReaders.Wait[] waits = [.. Enumerable.Range(0, 5).Select(_ => _slow.Begin(Keys[0], 200))];
        SlowReaders.Wait other = _slow.Begin(Keys[1], 900);

        Assert.Equal([true, true, false, false, false], waits.Select(IsEnded));
        Assert.False(IsEnded(other));
    }

    [Fact]
    public void What_waits_no_longer_counts_no_more()
    {
        SlowReaders.Wait first = _slow.Begin(Keys[0], 0);
        for (int i = 0; i < 10; i++)
        {
            using SlowReaders.Wait wait = _slow.Begin(Keys[0], 800);
            Assert.False(IsEnded(wait));
        }

        Assert.False(IsEnded(first));
    }

    [Fact]
    public async Task What_all_hold_together_is_looked_at_every_second()
    {
        using NodeLifetime lifetime = new(new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        Task looking = lifetime.EverySecondAsync(_slow.Relieve);
        SlowReaders.Wait[] waits = [_slow.Begin(Keys[0], 800), _slow.Begin(Keys[1], 900)];

        await waits[1].Ended.WaitAsync(LocalCluster.Patience);

        await lifetime.StopAsync();
        await looking.WaitAsync(LocalCluster.Patience);
        Assert.False(IsEnded(waits[0]));
    }

    [Fact]
    public void All_together_hold_so_much_for_a_second_and_then_whoever_holds_most_loses()
    {
        SlowReaders.Wait[] waits = [_slow.Begin(Keys[0], 500), _slow.Begin(Keys[1], 300), _slow.Begin(Keys[1], 400), _slow.Begin(Keys[2], 100)];
        _slow.Relieve(TimeProvider.System.MonotonicMs);
        Assert.DoesNotContain(true, waits.Select(IsEnded)); // they may be reading

        _slow.Relieve(TimeProvider.System.MonotonicMs + 1000);

        Assert.Equal([false, true, false, false], waits.Select(IsEnded));
    }

    private static bool IsEnded(SlowReaders.Wait wait) => wait.Ended.IsCompleted;
}
