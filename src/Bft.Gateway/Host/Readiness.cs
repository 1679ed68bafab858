using Bft.Client;
using Bft.ServiceDefaults;
using Bft.Wire.Frames;

namespace Bft.Gateway;

/// <summary>
/// Decides whether the gateway can serve, for /readyz and for the line in the log that scripts wait for. Thread-safe.
/// </summary>
internal sealed class Readiness(Hub hub)
{
    /// <summary>The listeners open without being ready when the start makes no progress for this long.</summary>
    private const int StartWaitMs = 15_000;
    private static readonly TimeSpan StartInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HealthInterval = TimeSpan.FromSeconds(2);

    private volatile string? _addresses;
    private volatile bool _hasQuorum;
    private volatile bool _isWatched = hub.Options.Metrics is not null;
    private int _announced;

    /// <summary>Whether a quorum was serving when the witnesses were last asked.</summary>
    public bool HasQuorum => _hasQuorum;

    /// <summary>Says why a protocol cannot serve yet, or returns null.</summary>
    public Func<string?> WhyStarting { get; set; } = () => null;

    /// <summary>Keeps <see cref="HasQuorum"/> up to date from now on.</summary>
    public void WatchQuorum() => _isWatched = true;

    public Probe Probe() => WhyNotReady() is { } why ? new(true, false, why) : new(true, true, "serving");

    /// <summary>Completes when the listeners should open.</summary>
    public async Task WhenStartedAsync()
    {
        (int left, long progressAt) = (-1, 0);
        while (!hub.Stopping.IsCancellationRequested && !(_hasQuorum && AreTopicsReady() && WhyStarting() is null))
        {
            using (hub.StateLock.Enter())
            {
                (progressAt, left) = (hub.Topics.Starting.Count == left ? progressAt : hub.Time.MonotonicMs, hub.Topics.Starting.Count);
                if (hub.Time.MonotonicMs - progressAt > StartWaitMs)
                {
                    hub.Topics.Starting.Take(10).ToList().ForEach(late => hub.Monitoring.Log.TopicNotReady(late.Topic.Name));
                    return;
                }
            }

            await hub.Time.PauseAsync(StartInterval, hub.Stopping);
        }
    }

    public void OnListening(string addresses)
    {
        _addresses = addresses;
        if (Announce() is { } why)
        {
            hub.Monitoring.Log.NotReady(addresses, why);
        }
    }

    /// <summary>Asks the witnesses until the gateway stops. Without /readyz or queues, it asks only until the gateway is ready.</summary>
    public async Task RunAsync()
    {
        while (!hub.Stopping.IsCancellationRequested)
        {
            if (_announced == 0 || _isWatched)
            {
                _hasQuorum = await HasQuorumAsync();
                Announce();
            }

            await hub.Time.PauseAboutAsync(_announced == 0 && !_hasQuorum ? RetryInterval : HealthInterval, hub.Stopping);
        }
    }

    private async Task<bool> HasQuorumAsync()
    {
        Task<WitnessHealth[]> asking = hub.Client.GetBriefStatusAsync(hub.Stopping);
        await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return asking.IsCompletedSuccessfully
            && (await asking).Count(
                witness => witness.Status?.State == WitnessState.Serving) >= hub.Client.Cluster.Committee.Size.Quorum;
    }

    private bool AreTopicsReady() => hub.StateLock.Locked(() => hub.Topics.IsReady && hub.Topics.Saved.IsCompleted);

    private string? WhyNotReady() =>
        hub.Stopping.IsCancellationRequested ? "stopping"
        : hub.Directory.IsRefused ? "its key is refused"
        : !_hasQuorum ? "no quorum"
        : !AreTopicsReady() ? "reading its topics"
        : WhyStarting() is { } why ? why
        : hub.Writer.IsDiskFailing ? "cannot write to its disk"
        : _addresses is null ? "starting"
        : null;

    private string? Announce()
    {
        string? why = WhyNotReady();
        if (why is null && Interlocked.Exchange(ref _announced, 1) == 0)
        {
            hub.Monitoring.Log.Ready(_addresses!);
        }

        return why;
    }
}
