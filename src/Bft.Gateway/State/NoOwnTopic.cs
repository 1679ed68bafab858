using Bft.Protocol.Receiving;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Serves a gateway that has only public topics. Its state is empty, and it neither commits nor is displaced.</summary>
internal sealed class NoOwnTopic : IOwnTopic
{
    public NoOwnTopic(ILogger log)
    {
        Store = new TopicStore(StateLock, log);
        Store.Restore([]);
        Store.Close("The gateway has only public topics.");
    }

    public StateLock StateLock { get; } = new();

    public TopicStore Store { get; }

    public Cursor? BeforeSnapshot => null;

    public RunId Run => default;

    public bool IsStandby => false;

    public bool IsDisplaced => false;

    public Signal Advanced { get; } = new();

    public Fence TakeFence() => default;

    public bool IsSafe(Fence fence) => false;

    public Task WhenSafeAsync(CancellationToken cancellationToken) => WhenCommittedAsync(cancellationToken);

    /// <summary>Fails, because the store is closed.</summary>
    public Task WhenCommittedAsync(CancellationToken cancellationToken) => StateLock.Locked(Store.SaveAsync);

    public ValueTask<bool> IsStillActiveAsync(CancellationToken cancellationToken) => ValueTask.FromResult(true);

    public Task<bool> TakeOverAsync(CancellationToken cancellationToken) => Task.FromResult(true);

    public void Activate()
    {
    }

    public Task WatchAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync() => Task.CompletedTask;

    public LastRun? LeaveToNextRun() => null;

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
