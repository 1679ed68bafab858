using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

/// <summary>Owns the virtual hosts: it restores them from the gateway's own topic, and runs them.</summary>
internal sealed class VirtualHosts(
    MessageMapping mapping, QueueBudget budget, TopicSet feeds, TopicSource source, TopicHolds holds, UndeliveredMessages undelivered,
    EntryDecoder decoder, BftClient client, TopicStore store, IFencing fencing, StateLock stateLock, GatewayOptions options,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private readonly TaskCompletionSource _restored = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HashSet<Topic> _unserved = []; // which the log has named; bound: the feeds
    private volatile HostFeed[] _all = [];

    public IReadOnlyList<HostFeed> All => _all;

    /// <summary>Completes when all virtual hosts take clients.</summary>
    public Task Restored => _restored.Task;

    private Topic OwnTopic => StateTopic.TopicOf(client, BuiltInTopics.Gateway);

    /// <summary>Makes the virtual hosts of the loaded state. The caller must hold the state's lock.</summary>
    /// <exception cref="GatewayException">The state is damaged.</exception>
    public void Load()
    {
        UpdateBudget();
        try
        {
            _all = [.. options.VirtualHosts.Select(
                host => new HostFeed(host, mapping, budget, feeds, source, undelivered, client, store, stateLock, monitoring, time))];
        }
        catch (FormatException error)
        {
            throw StateTopic.Unusable(OwnTopic, error);
        }

        Gauge("bft_gateway_amqp_queues", _ => 1, "AMQP queues.");
        Gauge("bft_gateway_amqp_consumers", queue => queue.Consumers.All.Count, "The consumers of all AMQP queues.");
        Gauge("bft_gateway_amqp_ready_messages", queue => queue.Store.Ready, "Messages that wait in AMQP queues.");
        Gauge("bft_gateway_amqp_unacked_messages", queue => queue.Unacked, "Messages that AMQP consumers have not settled.");
        monitoring.Gauge("bft_gateway_amqp_index_used_ratio", () => budget.Fill, "How full the queues are. Publishers wait from 0.8 on.");

        void Gauge(string name, Func<MessageQueue, long> read, string text) =>
            monitoring.Gauge(name, () => stateLock.Locked(() => _all.Sum(feed => feed.Host.Topology.AllQueues.Sum(read))), text);
    }

    /// <summary>Routes and fetches until the token is cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken)
    {
        List<Func<CancellationToken, Task>> loops = [PassOnCommitsAsync];
        foreach (HostFeed feed in _all)
        {
            ContentFetcher fetcher = new(feed, mapping, source, holds.Of(feed.Topic), decoder, client, stateLock, lifetime, monitoring, time);
            loops.AddRange([feed.RunAsync, feed.FindEndAsync, fetcher.RunAsync, feed.RetryUndeliveredAsync]);
        }

        return Task.WhenAll(loops.Select(loop => lifetime.Run(loop, cancellationToken)));
    }

    /// <summary>Waits until the queues have what came after their last commit, and completes <see cref="Restored"/>.</summary>
    public async Task RecoverAsync(CancellationToken cancellationToken)
    {
        // The first commit says that a process is running, and no client may get anything before that is certain.
        await stateLock.WaitUntilAsync(fencing.Advanced, () => store.Committed > 0, cancellationToken);
        await Task.WhenAll(_all.Select(feed => stateLock.WaitUntilAsync(feed.Progress, () => !feed.Host.IsRecovering, cancellationToken)));
        _restored.SetResult();
    }

    /// <param name="isClean">Is asked under the lock whether all clients have given their messages back.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task StopAsync(Func<bool> isClean, CancellationToken cancellationToken)
    {
        // The waiting dead letters of a transient queue would be lost.
        Task forwarded = Task.WhenAll(
            _all.Select(feed => stateLock.WaitUntilAsync(feed.Progress, () => feed.Host.WaitingLetters == 0, cancellationToken)));
        await lifetime.WaitWhileFallingAsync(forwarded, () => stateLock.Locked(() => (int)_all.Sum(feed => feed.Host.WaitingLetters)));
        using (stateLock.Enter())
        {
            foreach (HostFeed feed in isClean() ? _all : [])
            {
                feed.Host.OnStopped();
            }
        }
    }

    /// <summary>Queues that an earlier run has saved, and that this one does not serve, may need anything. Hold the lock.</summary>
    public void AddNeeds(TopicNeeds needs)
    {
        Topic topic = needs.From.Topic;
        if (Array.Find(_all, feed => feed.Topic == topic) is { } served)
        {
            served.Host.AddNeeds(needs);
        }
        else if (store.BytesUnder(topic.Name).Value > 0)
        {
            needs.NeedsAll = true;
            if (_unserved.Add(topic))
            {
                monitoring.OnDoneNotReported(
                    $"The topic '{OwnTopic}' holds queues that this gateway does not serve, and which may need all of '{topic}'. "
                    + "Start with the --amqp and --vhost of the earlier runs, or purge the first topic.");
            }
        }
    }

    public void UpdateBudget()
    {
        budget.SavedBytesMax = store.BytesMax;

        // The guarantees come on top of a full index, and together must stay well below QueueBudget.IsNearRetention.
        budget.GuaranteedPart = client.HasSeveralOrganisations ? 0.25 / options.VirtualHosts.Count : 0;
    }

    private async Task PassOnCommitsAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await fencing.Advanced.WaitAsync(cancellationToken);
            foreach (HostFeed feed in _all)
            {
                feed.OnWork();
            }
        }
    }
}
