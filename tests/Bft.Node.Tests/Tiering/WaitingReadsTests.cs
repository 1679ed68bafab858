using Bft.Client;

namespace Bft.Node.Tests.Tiering;

public sealed class WaitingReadsTests
{
    [Fact]
    public async Task A_read_waits_for_a_thread_only_as_long_as_the_store_sends_data()
    {
        const int Timeouts = 5;
        long looks = 0;
        WaitingReads reads = new(() => Math.Min(Interlocked.Increment(ref looks), Timeouts), TimeSpan.FromMilliseconds(1), TimeProvider.System);
        using ManualResetEventSlim arrived = new();
        Task[] running = [.. Enumerable.Range(0, WaitingReads.ThreadsMax).Select(_ => reads.RunAsync(arrived.Wait))];

        await Assert.ThrowsAnyAsync<BftException>(() => reads.RunAsync(() => { }));

        Assert.Equal(Timeouts + 1, looks);
        arrived.Set();
        await Task.WhenAll(running);
        await reads.RunAsync(() => { });
    }
}
