using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Keeps the gateway's rights and topics in step with the cluster's directory. Thread-safe.</summary>
internal sealed class DirectoryWatch(Hub hub)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    private ClusterFile? _applied; // under the state's lock

    public bool IsUsed => hub.Client.Cluster.Directory.IsUsed;

    /// <summary>Whether another organisation may be a guest in the gateway's topics.</summary>
    public bool HasSeveralOrganisations => hub.Client.Cluster.Directory.Organisations.Count > 1;

    /// <summary>Whether f + 1 witnesses refuse the gateway's key. A removed key cannot read its own removal.</summary>
    public bool IsRefused { get; private set; }

    /// <summary>
    /// Reads the directory at the start. A key without a name waits, because its state may be a former key's.
    /// </summary>
    /// <returns>False if the gateway was stopped meanwhile.</returns>
    public static async Task<bool> LearnNameAsync(BftClient client, ILogger log, CancellationToken cancellationToken)
    {
        for (bool isFirst = true; client.Cluster.Directory.IsUsed; isFirst = false)
        {
            Task<bool?> reading = TryRefreshAsync(client, cancellationToken);
            await ((Task)reading).WaitAsync(ReadTimeout, cancellationToken)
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

            await Task.WhenAll(reading, Task.Delay(Interval, cancellationToken))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return true;
    }

    /// <summary>Returns the counter of a topic's last purge, or 0.</summary>
    public ulong PurgeOf(Topic topic) => hub.Client.Cluster.Directory.PurgeOf(topic)?.Record.Version ?? 0;

    /// <summary>
    /// Tells whether a topic is purged and out of use. It may have fallen under a wider entry. Hold the lock.
    /// </summary>
    public bool IsRemoved(Topic topic) =>
        hub.Client.Cluster.Directory.IsDeleted(topic) && !IsRefused
        && (!hub.Topics.MayRead(topic) || hub.Topics.Find(topic) is null);

    /// <summary>
    /// The gateway has to ask, because witnesses announce changes only on open calls, and it may have none.
    /// </summary>
    public async Task RunAsync()
    {
        while (!hub.Stopping.IsCancellationRequested)
        {
            await hub.PauseBetweenPollsAsync(Interval);
            if (IsUsed && await TryRefreshAsync(hub.Client, hub.Stopping) is { } isAdmitted && isAdmitted == IsRefused)
            {
                hub.StateLock.Locked(() => (IsRefused, _applied) = (!isAdmitted, null));
            }

            Apply();
        }
    }

    /// <summary>Tells whether a condition holds. It reads the directory before it says no.</summary>
    public async ValueTask<bool> CheckAsync(Func<ClusterFile, bool> condition, CancellationToken cancellationToken)
    {
        bool holds = await hub.Client.Directory.CheckAsync(condition, cancellationToken);
        Apply();
        return holds;
    }

    /// <summary>Reads the directory unless a condition holds, and gives up if the witnesses do not answer soon.</summary>
    public async Task TryLearnAsync(Func<bool> isKnown, CancellationToken cancellationToken)
    {
        if (IsUsed && !isKnown())
        {
            using CancellationTokenSource limit =
                CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, hub.Stopping);
            limit.CancelAfter(ReadTimeout);
            await TryRefreshAsync(hub.Client, limit.Token);
        }

        Apply();
    }

    /// <summary>Applies what the client has learned since the last call.</summary>
    public void Apply()
    {
        if (!IsUsed)
        {
            return;
        }

        using (hub.StateLock.Enter())
        {
            (ClusterFile? before, _applied) = (_applied, hub.Client.Cluster);
            if (before == _applied)
            {
                return;
            }

            if (before is not null && before.Directory.Digest != _applied.Directory.Digest)
            {
                hub.Monitoring.Log.DirectoryChanged();
            }

            foreach (TopicFeed feed in hub.Topics.Feeds.ToArray())
            {
                feed.SetBarred(!hub.Topics.MayRead(feed.Topic));
                feed.Purge(PurgeOf(feed.Topic), []);
                if (feed is { IsBarred: true, PurgedUpTo: > 0, Head.Positions.Count: 0, Loop.StaysOpen: false })
                {
                    hub.Topics.Forget(feed);
                }
            }

            hub.OnTopicsChanged();
        }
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
