using Bft.Client;
using Bft.Configuration;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Keeps the gateway's rights and topics in step with the cluster's directory. Thread-safe.</summary>
internal sealed class DirectoryWatch(BftClient client, TopicSet feeds, PollPause pause, RunLifetime lifetime, TimeProvider time)
    : IRunLoop
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    public bool IsUsed => client.UsesDirectory;

    /// <summary>
    /// Reads the directory at the start. A key without a name waits, because its state may be a former key's.
    /// </summary>
    /// <returns>False if the gateway was stopped meanwhile.</returns>
    public static async Task<bool> LearnNameAsync(BftClient client, ILogger log, TimeProvider time, CancellationToken cancellationToken)
    {
        for (bool isFirst = true; client.Cluster.Directory.IsUsed; isFirst = false)
        {
            Task<bool?> reading = TryRefreshAsync(client, cancellationToken);
            await ((Task)reading).WaitAsync(ReadTimeout, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            bool isRefused = reading.IsCompleted && await reading == false;
            if (cancellationToken.IsCancellationRequested || (!isRefused && client.Cluster.ClientOf(client.Identity) is not null))
            {
                return !cancellationToken.IsCancellationRequested;
            }

            if (isFirst)
            {
                log.WaitingForName();
            }

            await Task.WhenAll(reading, Task.Delay(Interval, time, cancellationToken))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return true;
    }

    /// <summary>
    /// The gateway has to ask, because witnesses announce changes only on open calls, and it may have none.
    /// </summary>
    public async Task RunAsync()
    {
        while (!lifetime.Stopping.IsCancellationRequested)
        {
            await pause.WaitAsync(Interval);
            if (IsUsed && await TryRefreshAsync(client, lifetime.Stopping) is { } isAdmitted)
            {
                feeds.SetKeyRefused(!isAdmitted);
            }

            feeds.ApplyDirectory();
        }
    }

    /// <summary>Tells whether a condition holds. It reads the directory before it says no.</summary>
    public async ValueTask<bool> CheckAsync(Func<ClusterFile, bool> condition, CancellationToken cancellationToken)
    {
        bool holds = await client.Directory.CheckAsync(condition, cancellationToken);
        feeds.ApplyDirectory();
        return holds;
    }

    /// <summary>Reads the directory unless a condition holds, and gives up if the witnesses do not answer soon.</summary>
    public async Task TryLearnAsync(Func<bool> isKnown, CancellationToken cancellationToken)
    {
        if (IsUsed && !isKnown())
        {
            using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lifetime.Stopping);
            using CancellationTokenSource limit = time.StartTimeout(ReadTimeout, over.Token);
            await TryRefreshAsync(client, limit.Token);
        }

        feeds.ApplyDirectory();
    }

    /// <summary>A failure is not logged here, because the readiness and the feeds show the same trouble.</summary>
    /// <returns>Whether the witnesses admit the key, or null if too few answered.</returns>
    private static async Task<bool?> TryRefreshAsync(BftClient client, CancellationToken cancellationToken)
    {
        Task reading = client.Directory.RefreshAsync(cancellationToken);
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return reading.IsCompletedSuccessfully ? true
            : reading.Exception?.InnerException is TooFewAnswersException { IsRefusal: true } ? false : null;
    }
}
