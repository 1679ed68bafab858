using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

/// <summary>Owns the virtual hosts: it takes them over from the last process, runs them, and saves them at the end.</summary>
internal sealed class AmqpBroker
{
    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(500);

    private readonly Signal _left = new();
    private readonly TaskCompletionSource _restored = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile HostFeed[] _feeds = [];

    /// <exception cref="PolicyException">The key may not use the gateway's own topic.</exception>
    public AmqpBroker(Hub hub)
    {
        State = WhyNoState(hub.Client) is { } problem
            ? throw new PolicyException(problem)
            : new(hub, TopicOf(hub.Client, BuiltInTopics.Gateway));
        (Hub, Mapping, Budget) =
            (hub, new MessageMapping(hub), new QueueBudget(hub.Limits, State.Changes) { SavedBytesMax = State.BytesMax });
        hub.Readiness.WhyStarting = () => _restored.Task.IsCompleted ? null : "restoring its queues";
        hub.Holds.OnAsked += AddNeeds;
        hub.Access.Changed += () => ForAllClients(client => client.CheckRights());
        hub.OnTopicsChanged += () => ForAllClients(client => client.CheckRights());
        Gauge("bft_gateway_amqp_queues", _ => 1, "AMQP queues.");
        Gauge("bft_gateway_amqp_consumers", queue => queue.Consumers.All.Count, "The consumers of all AMQP queues.");
        Gauge("bft_gateway_amqp_ready_messages", queue => queue.Store.Ready, "Messages that wait in AMQP queues.");
        Gauge("bft_gateway_amqp_unacked_messages", queue => queue.Store.Taken, "Messages that AMQP consumers have not settled.");
        hub.Monitoring.Meter.CreateObservableGauge(
            "bft_gateway_amqp_index_used_ratio", () => Budget.Fill,
            description: "How full the queues are. Publishers wait from 0.8 on.");

        void Gauge(string name, Func<MessageQueue, long> read, string text) => hub.Monitoring.Meter.CreateObservableGauge(
            name, () => hub.State.Locked(() => _feeds.Sum(feed => feed.Host.Topology.AllQueues.Sum(read))), description: text);
    }

    public Hub Hub { get; }

    public StateTopic State { get; }

    public MessageMapping Mapping { get; }

    public QueueBudget Budget { get; }

    public Outbox.Budget Outboxes { get; } = new();

    public IReadOnlyList<HostFeed> Feeds => _feeds;

    /// <summary>The open connections. The set changes under the state's lock.</summary>
    public HashSet<AmqpClient> Clients { get; } = []; // bound: the limit on connections

    /// <summary>Completes when all virtual hosts take clients.</summary>
    public Task Restored => _restored.Task;

    public static Topic TopicOf(BftClient client, string prefix) => new($"{prefix}{client.Cluster.NameOf(client.Identity)}");

    /// <summary>Returns sentences that say why a key cannot keep a gateway's state, or null if it can.</summary>
    public static string? WhyNoState(BftClient client)
    {
        (ClusterFile cluster, string? name) = (client.Cluster, client.Cluster.NameOf(client.Identity));
        if (name is null || Topic.WhyIllegal(BuiltInTopics.GatewayStatus + name) is not null)
        {
            return "AMQP needs a key with a name that can be part of a topic's. List the key under clients in cluster.yaml.";
        }

        Topic topic = TopicOf(client, BuiltInTopics.Gateway);
        return cluster.MayPublish(topic, client.Identity) && cluster.MayRead(topic, client.Identity) ? null
            : $"AMQP keeps its exchanges and queues in the topic '{topic}', which this key may not publish in and read. "
            + (cluster.Directory.IsUsed
                ? $"An entry overrules its usual rights; `bft topic show {topic}` prints that."
                : $"Add these lines under topics in every cluster.yaml:\n"
                + $"  \"{topic}\": {{publish: [\"{name}\"], read: [\"{name}\"], retainBytes: 256MB}}\n"
                + $"  \"{BuiltInTopics.GatewayStatus}{name}\": {{publish: [\"{name}\"], read: [\"*\"], retainBytes: 4MB}}");
    }

    /// <summary>Runs until the gateway stops.</summary>
    /// <exception cref="GatewayReplacedException">A newer process has taken over.</exception>
    public async Task RunAsync()
    {
        using CancellationTokenSource over = new();
        List<Task> loops = [];
        try
        {
            WarnOfRisks();
            await State.BeginAsync(Hub.Stopping);
            Start(State.FollowAsync);
            Start(State.KeepLeaseAsync);
            Start(async token =>
            {
                await State.Superseded.WaitAsync(token);
                throw new GatewayReplacedException();
            });
            Restore(await State.TakeOverAsync(Hub.Stopping));
            foreach (HostFeed feed in _feeds)
            {
                Start(feed.RunAsync);
                Start(feed.FindEndAsync);
                Start(feed.Fetcher.RunAsync);
            }

            Start(TickAsync);
            Start(PassOnCommitsAsync);
            Start(_ => Hub.Holds.RunAsync(State));
            await ServeAsync(over);
        }
        catch (OperationCanceledException) when (Hub.Stopping.IsCancellationRequested)
        {
            // The gateway was stopped before it had taken over.
        }
        finally
        {
            await over.CancelAsync();
            await Task.WhenAll(loops);
        }

        void Start(Func<CancellationToken, Task> loop) => loops.Add(Run(loop, over.Token));
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void OnLeft(AmqpClient client)
    {
        Clients.Remove(client);
        _left.Set();
    }

    private Task Run(Func<CancellationToken, Task> loop, CancellationToken cancellationToken) => Hub.Run(async () =>
    {
        try
        {
            await loop(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The loop has been ended.
        }
    });

    private void Restore(Dictionary<string, byte[]> values)
    {
        using (Hub.State.Enter())
        {
            try
            {
                UpdateBudget();
                State.Changes.Restore(values);
                _feeds = [.. Hub.Options.VirtualHosts.Select(options => new HostFeed(this, options))];
            }
            catch (FormatException error)
            {
                throw State.Unusable(error);
            }

            // The first commit says that a process is running, and no client may get anything before that is certain.
            State.Changes.Request();
        }
    }

    private async Task ServeAsync(CancellationTokenSource over)
    {
        using CancellationTokenSource clientsGone = new();
        bool isSaved = false;
        Task committing = Run(
            async token =>
            {
                await State.RunAsync(clientsGone.Token, token);
                isSaved = true;
            },
            over.Token);
        Task reporting = Run(token => new StatusWriter(this).RunAsync(clientsGone.Token, token), over.Token);
        await WhenRestoredAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(Timeout.Infinite, Hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Hub.State.WaitUntilAsync(_left, () => Clients.Count == 0, over.Token).WaitAsync(StopWait, over.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A rejected message whose content is still being fetched would be saved in its old queue.
        Task forwarded = Task.WhenAll(
            _feeds.Select(feed => Hub.State.WaitUntilAsync(feed.Progress, () => feed.Host.WaitingLetters == 0, over.Token)));
        await GatewayHost.WaitWhileFallingAsync(
            forwarded, () => Hub.State.Locked(() => _feeds.Sum(feed => feed.Host.WaitingLetters)));
        using (Hub.State.Enter())
        {
            Array.ForEach(Clients.Count == 0 ? _feeds : [], feed => feed.Host.OnStopped());
        }

        await clientsGone.CancelAsync();
        over.CancelAfter(StopWait);
        await Task.WhenAll(committing, reporting);
        if (!isSaved)
        {
            Hub.Monitoring.Log.LastCommitFailed(State.Topic.Name);
        }
    }

    private async Task WhenRestoredAsync()
    {
        await Hub.State.WaitUntilAsync(State.Committed, () => State.Changes.Committed > 0, Hub.Stopping);
        await Task.WhenAll(
            _feeds.Select(feed => Hub.State.WaitUntilAsync(feed.Progress, () => !feed.Host.IsRecovering, Hub.Stopping)));
        _restored.SetResult();
    }

    private async Task PassOnCommitsAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await State.Committed.WaitAsync(cancellationToken);
            Array.ForEach(_feeds, feed => feed.OnWork());
        }
    }

    private async Task TickAsync(CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(Tick, Hub.Time);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            UpdateBudget();
            ForAllClients(client => client.OnTick());
            if (Hub.State.Locked(() => Clients.Count > 0))
            {
                // The first confirm after a pause must not wait for a search, which a silent witness slows down.
                State.Lease.Renew();
            }
        }
    }

    /// <summary>The saved queues of a virtual host that this run does not serve may need anything.</summary>
    private void AddNeeds(TopicNeeds needs)
    {
        Topic topic = needs.From.Topic;
        if (Array.Find(_feeds, feed => feed.Topic == topic) is { } served)
        {
            served.Host.AddNeeds(needs);
        }
        else if (State.Changes.BytesUnder(topic.Name).Value > 0)
        {
            needs.AddFrom(new(topic));
        }
    }

    private void UpdateBudget()
    {
        Budget.SavedBytesMax = State.BytesMax;

        // The guarantees come on top of a full index, and together must stay well below QueueBudget.IsNearRetention.
        Budget.GuaranteedPart = Hub.Directory.HasSeveralOrganisations ? 0.25 / Hub.Options.VirtualHosts.Count : 0;
    }

    private void ForAllClients(Action<AmqpClient> action)
    {
        using (Hub.State.Enter())
        {
            Clients.ToList().ForEach(action);
        }
    }

    private void WarnOfRisks()
    {
        ClusterFile cluster = Hub.Client.Cluster;
        foreach (VirtualHostOptions host in Hub.Options.VirtualHosts)
        {
            if (cluster.WhyAtRisk(host.Topic, cluster.NameOf(Hub.Client.Identity)!) is { } warning)
            {
                Hub.Monitoring.Log.QueuesAtRisk(warning);
            }
        }

        TopicPolicy policy = Hub.Client.Cluster.PolicyFor(State.Topic)!;
        string? risk = policy.RetainAge is not null ? "retainAge deletes it if the gateway is stopped for that long"
            : policy.RetainBytes is null ? "it grows for ever without retainBytes"
            : policy.Publishers.Count > 1 ? "other keys may fill it, so that retention deletes the state"
            : null;
        if (risk is not null)
        {
            Hub.Monitoring.Log.StateTopicAtRisk(State.Topic.Name, risk!);
        }
    }
}
