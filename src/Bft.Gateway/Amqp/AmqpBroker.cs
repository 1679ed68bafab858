namespace Bft.Gateway.Amqp;

/// <summary>Owns the virtual hosts: it restores them from the gateway's own topic, and runs them.</summary>
internal sealed class AmqpBroker
{
    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(500);

    private readonly Signal _left = new();
    private readonly TaskCompletionSource _restored = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile HostFeed[] _feeds = [];
    private string[] _risks = [];

    public AmqpBroker(Hub hub, StateTopic state)
    {
        Hub = hub;
        State = state;
        Mapping = new MessageMapping(hub);
        Budget = new QueueBudget(hub.Limits, state.Store);
        hub.Readiness.WhyStarting = () => _restored.Task.IsCompleted ? null : "restoring its queues";
        hub.Holds.OnAsked += AddNeeds;
        hub.Access.Changed += () => ForAllClients(client => client.CheckRights());
        hub.OnTopicsChanged += () => ForAllClients(client => client.CheckRights());
        hub.OnTopicsChanged += WarnOfRisks;
        Gauge("bft_gateway_amqp_queues", _ => 1, "AMQP queues.");
        Gauge("bft_gateway_amqp_consumers", queue => queue.Consumers.All.Count, "The consumers of all AMQP queues.");
        Gauge("bft_gateway_amqp_ready_messages", queue => queue.Store.Ready, "Messages that wait in AMQP queues.");
        Gauge("bft_gateway_amqp_unacked_messages", queue => queue.Unacked, "Messages that AMQP consumers have not settled.");
        hub.Monitoring.Gauge(
            "bft_gateway_amqp_index_used_ratio", () => Budget.Fill, "How full the queues are. Publishers wait from 0.8 on.");

        void Gauge(string name, Func<MessageQueue, long> read, string text) => hub.Monitoring.Gauge(
            name, () => hub.StateLock.Locked(() => _feeds.Sum(feed => feed.Host.Topology.AllQueues.Sum(read))), text);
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

    /// <summary>Makes the virtual hosts of the loaded state. The caller must hold the state's lock.</summary>
    /// <exception cref="GatewayException">The state is damaged.</exception>
    public void Restore()
    {
        try
        {
            UpdateBudget();
            _feeds = [.. Hub.Options.VirtualHosts.Select(options => new HostFeed(this, options))];
        }
        catch (FormatException error)
        {
            throw State.Unusable(error);
        }
    }

    /// <summary>Runs until the gateway stops, and the clients have gone. The state's last commit must follow.</summary>
    public async Task RunAsync()
    {
        using CancellationTokenSource over = new();
        List<Task> loops = [];
        try
        {
            foreach (HostFeed feed in _feeds)
            {
                Start(feed.RunAsync);
                Start(feed.FindEndAsync);
                Start(feed.Fetcher.RunAsync);
                Start(feed.RetryUndeliveredAsync);
            }

            Start(TickAsync);
            Start(PassOnCommitsAsync);
            await ServeAsync(over);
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

    private async Task ServeAsync(CancellationTokenSource over)
    {
        using CancellationTokenSource clientsGone = new();
        Task reporting = Run(token => new StatusWriter(this).RunAsync(clientsGone.Token, token), over.Token);
        await WhenRestoredAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(Timeout.Infinite, Hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Hub.StateLock.WaitUntilAsync(_left, () => Clients.Count == 0, over.Token).WaitAsync(StopWait, over.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The waiting dead letters of a transient queue would be lost.
        Task forwarded = Task.WhenAll(
            _feeds.Select(feed => Hub.StateLock.WaitUntilAsync(feed.Progress, () => feed.Host.WaitingLetters == 0, over.Token)));
        await GatewayRun.WaitWhileFallingAsync(
            forwarded, () => Hub.StateLock.Locked(() => (int)_feeds.Sum(feed => feed.Host.WaitingLetters)));
        using (Hub.StateLock.Enter())
        {
            Array.ForEach(Clients.Count == 0 ? _feeds : [], feed => feed.Host.OnStopped());
        }

        await clientsGone.CancelAsync();
        over.CancelAfter(StopWait);
        await reporting;
    }

    private async Task WhenRestoredAsync()
    {
        // The first commit says that a process is running, and no client may get anything before that is certain.
        await Hub.StateLock.WaitUntilAsync(State.Advanced, () => State.Store.Committed > 0, Hub.Stopping);
        await Task.WhenAll(
            _feeds.Select(feed => Hub.StateLock.WaitUntilAsync(feed.Progress, () => !feed.Host.IsRecovering, Hub.Stopping)));
        _restored.SetResult();
    }

    private async Task PassOnCommitsAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await State.Advanced.WaitAsync(cancellationToken);
            Array.ForEach(_feeds, feed => feed.OnWork());
        }
    }

    private async Task TickAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Hub.Time.PauseAboutAsync(Tick, cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
            UpdateBudget();
            ForAllClients(client => client.OnTick());
            using (Hub.StateLock.Enter())
            {
                if (Clients.Count > 0)
                {
                    // This renews the lease, so that the first confirm after a pause does not wait for a search.
                    State.Role.Mark(Hub.Time.Moment);
                }
            }
        }
    }

    private void AddNeeds(TopicNeeds needs) => Array.Find(_feeds, feed => feed.Topic == needs.From.Topic)?.Host.AddNeeds(needs);

    private void UpdateBudget()
    {
        Budget.SavedBytesMax = State.Store.BytesMax;

        // The guarantees come on top of a full index, and together must stay well below QueueBudget.IsNearRetention.
        Budget.GuaranteedPart = Hub.Directory.HasSeveralOrganisations ? 0.25 / Hub.Options.VirtualHosts.Count : 0;
    }

    private void ForAllClients(Action<AmqpClient> action)
    {
        using (Hub.StateLock.Enter())
        {
            Clients.ToList().ForEach(action);
        }
    }

    /// <summary>Logs each risk once. It was accepted at the start, or an admin has caused it since.</summary>
    public void WarnOfRisks()
    {
        using (Hub.StateLock.Enter())
        {
            string[] risks = [.. RetentionCheck.Risks(Hub.Client, Hub.Options)];
            foreach (string risk in risks.Except(_risks, StringComparer.Ordinal))
            {
                Hub.Monitoring.Log.QueuesAtRisk(risk);
            }

            _risks = risks;
        }
    }
}
