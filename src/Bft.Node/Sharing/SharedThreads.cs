using System.Collections.Concurrent;
using Bft.Crypto;

namespace Bft.Node;

/// <summary>D8: lets the parties take turns on the thread pool, however many calls each has. Thread-safe.</summary>
/// <remarks>
/// The steps of a party's calls wait in its own queue, and only one for each processor enters the pool's. A call stays in
/// that queue as long as its awaits continue on the captured context.
/// </remarks>
internal sealed class SharedThreads(Parties parties)
{
    private readonly ConcurrentDictionary<Party, TaskScheduler> _queues = new(); // bound: the organisations and witnesses

    public Task RunAsync(PublicKey caller, Func<Task> call)
    {
        if (parties.Of(caller) is not { } party)
        {
            return call();
        }

        TaskScheduler queue = _queues.GetOrAdd(party, static _ => new ConcurrentExclusiveSchedulerPair(
            TaskScheduler.Default, Environment.ProcessorCount, maxItemsPerTask: 1).ConcurrentScheduler);
        return Task.Factory.StartNew(call, CancellationToken.None, TaskCreationOptions.DenyChildAttach, queue).Unwrap();
    }
}
