using Bft.ServiceDefaults;

namespace Bft.Gateway;

/// <summary>
/// Decides whether the gateway can serve, for /readyz and for the line in the log that scripts wait for. Thread-safe.
/// </summary>
internal sealed class Readiness(
    IEnumerable<ServedProtocol> protocols, QuorumWatch quorum, TopicSet feeds, TopicWriter writer, StateLock stateLock,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    /// <summary>The listeners open without being ready when the start makes no progress for this long.</summary>
    private const int StartWaitMs = 15_000;
    private static readonly TimeSpan StartInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan NoQuorumInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HealthInterval = TimeSpan.FromSeconds(2);

    private volatile string? _addresses;
    private int _announced;

    public Probe Probe() => WhyNotReady() is { } why ? new(true, false, why) : new(true, true, "serving");

    /// <summary>Completes when the listeners should open.</summary>
    public async Task WhenStartedAsync()
    {
        (int left, long progressAt) = (-1, 0);
        while (!lifetime.Stopping.IsCancellationRequested && !(quorum.HasQuorum && AreTopicsReady() && WhyStarting() is null))
        {
            using (stateLock.Enter())
            {
                (progressAt, left) = (feeds.Starting.Count == left ? progressAt : time.MonotonicMs, feeds.Starting.Count);
                if (time.MonotonicMs - progressAt > StartWaitMs)
                {
                    feeds.Starting.Take(10).ToList().ForEach(late => monitoring.Log.TopicNotReady(late.Topic.Name));
                    return;
                }
            }

            await time.PauseAsync(StartInterval, lifetime.Stopping);
        }
    }

    public void OnListening(string addresses)
    {
        _addresses = addresses;
        if (Announce() is { } why)
        {
            monitoring.Log.NotReady(addresses, why);
        }
    }

    /// <summary>Asks the witnesses until the gateway stops. Without /readyz or queues, it asks only until the gateway is ready.</summary>
    public async Task RunAsync()
    {
        while (!lifetime.Stopping.IsCancellationRequested)
        {
            if (_announced == 0 || quorum.IsWatched)
            {
                await quorum.AskAsync(lifetime.Stopping);
                Announce();
            }

            await time.PauseAboutAsync(_announced == 0 && !quorum.HasQuorum ? NoQuorumInterval : HealthInterval, lifetime.Stopping);
        }
    }

    private string? WhyStarting() => protocols.Select(served => served.Protocol.WhyStarting).FirstOrDefault(why => why is not null);

    private bool AreTopicsReady() => stateLock.Locked(() => feeds.IsReady && feeds.Saved.IsCompleted);

    private string? WhyNotReady() =>
        lifetime.Stopping.IsCancellationRequested ? "stopping"
        : feeds.IsKeyRefused ? "its key is refused"
        : !quorum.HasQuorum ? "no quorum"
        : !AreTopicsReady() ? "reading its topics"
        : WhyStarting() is { } why ? why
        : writer.IsDiskFailing ? "cannot write to its disk"
        : _addresses is null ? "starting"
        : null;

    private string? Announce()
    {
        string? why = WhyNotReady();
        if (why is null && Interlocked.Exchange(ref _announced, 1) == 0)
        {
            monitoring.Log.Ready(_addresses!);
        }

        return why;
    }
}
