using static Bft.Node.Tests.Sharing.TwoOrganisations;

namespace Bft.Node.Tests.Sharing;

public sealed class SharedThreadsTests
{
    [Fact]
    public async Task D8_a_call_does_not_wait_behind_all_calls_of_another_organisation()
    {
        SharedThreads threads = new(Shared);
        using ManualResetEventSlim served = new();
        int begun = 0;
        Task[] greedy = [.. Enumerable.Range(0, 1000).Select(number => threads.RunAsync(Greedy[number % Greedy.Length], async () =>
        {
            await Task.Yield();
            Interlocked.Increment(ref begun);
            served.Wait();
        }))];

        int before = 0;
        await threads.RunAsync(Acme, () =>
        {
            before = begun;
            served.Set();
            return Task.WhenAll(greedy);
        });

        Assert.InRange(before, 0, Environment.ProcessorCount);
    }
}
