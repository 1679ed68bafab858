using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A client with several subscriptions and listings at once, which one task of the client's own code awaits.</summary>
/// <remarks>The task goes on within the event that ends its wait, so a run stays deterministic. A crash or a restore drops it.</remarks>
internal abstract class ReadingClient(SimulatedCluster cluster, int id, string name) : Party(cluster, id, name), IHistoryHost
{
    private readonly List<IClientCalls> _calls = [];
    private Committee _known = cluster.Committee;
    private (Func<bool> IsOver, TaskCompletionSource Source)? _wait;
    private Task? _work;

    public override Committee Known => _known;

    public long MonotonicMs => SteadyMs;

    public DateTimeOffset UtcNow => DateTimeOffset.FromUnixTimeMilliseconds(ClockMs);

    public bool MayOnlyList(Topic topic) => false;

    /// <summary>Why its last task did not finish.</summary>
    public string? LastFailure { get; private set; }

    protected CombinedWorld Combined => Cluster.Combined!;

    protected bool IsWorking => _work is not null;

    public override void Adopt(Committee newest)
    {
        if (newest.Restores.Count > _known.Restores.Count)
        {
            Abandon("The cluster was restored.");
        }

        _known = newest;
        Cluster.OnAdopted(this, newest);
        _calls.ForEach(calls => calls.MoveTo(newest));
        Cluster.Network.CloseAllOf(this);
    }

    public override void OnOpened(Connection connection)
    {
        if (!_calls.Exists(calls => calls.OnOpened(connection)))
        {
            Cluster.Network.Close(connection);
        }
    }

    public override void OnClosed(Connection connection)
    {
        _calls.ForEach(calls => calls.OnClosed(connection));
        Continue();
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        _calls.ForEach(calls => calls.OnMessage(connection, bytes));
        Continue();
    }

    public T Open<T>(T calls)
        where T : IClientCalls
    {
        _calls.Add(calls);
        calls.OnTick();
        return calls;
    }

    public void Close(IClientCalls calls)
    {
        _calls.Remove(calls);
        calls.Close();
    }

    public Task UntilAsync(Func<bool> isOver)
    {
        _wait = isOver() ? null : (isOver, new TaskCompletionSource());
        return _wait?.Source.Task ?? Task.CompletedTask;
    }

    /// <exception cref="TooFewAnswersException">Fewer than n − f members have given a head.</exception>
    public async Task<HeadRound> GetHeadsAsync(Topic topic, Digest? nonce = null)
    {
        QueryFrame query = ListedHead.QueryFor(topic, nonce ?? Sha256.Hash(BitConverter.GetBytes(Cluster.Now)));
        AuditorListing listing = new(Cluster, this, query);
        await ListAsync(listing).ConfigureAwait(false);
        return new HeadRound(_known, listing.Heads);
    }

    public Task<Listings> ListAsync(QueryFrame query, CancellationToken cancellationToken) => ListAsync(new AuditorListing(Cluster, this, query));

    public async Task<TopicEnd> SearchAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        SimulatedFeed search = Open(new SimulatedFeed(Cluster, this, topic, options, isSearch: true));
        await using (search.ConfigureAwait(false))
        {
            await search.UntilAsync(() => search.FoundEnd is not null).ConfigureAwait(false);
            return search.FoundEnd!;
        }
    }

    public async Task ReadAsync(Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch, CancellationToken cancellationToken)
    {
        SimulatedFeed feed = Open(new SimulatedFeed(Cluster, this, topic, options));
        await using (feed.ConfigureAwait(false))
        {
            await feed.UntilAsync(() => feed.HasReachedEnd).ConfigureAwait(false);
            while (feed.TryTake() is { } item)
            {
                if (item.Batch is { } batch)
                {
                    onBatch(new DeliveredBatch(batch, 0, isRedelivery: false, _known.Limits));
                }
            }
        }
    }

    public void Notify(ClientNotice notice)
    {
    }

    protected void Begin(Task work)
    {
        _work = work;
        Continue();
    }

    protected void Abandon(string? why)
    {
        if (why is not null && _work is not null)
        {
            LastFailure = why;
            Cluster.Simulation.Note(TraceKind.Note, Id, "gives its work up");
            Cluster.Simulation.Trace?.Add(new TraceEvent(Cluster.Simulation.Trace.Count, Cluster.Now, TraceKind.Note, Id, -1, 0, why));
        }

        _work = null;
        _wait = null;
        _calls.ForEach(calls => calls.Close());
        _calls.Clear();
    }

    protected Lot NextLot() => Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id);

    protected override void OnStart()
    {
    }

    protected override void OnCrash() => Abandon("It has crashed.");

    protected override void OnTick()
    {
        _calls.ForEach(calls => calls.OnTick());
        Continue();
    }

    private async Task<Listings> ListAsync(AuditorListing listing)
    {
        Open(listing);
        await UntilAsync(() => listing.IsOver).ConfigureAwait(false);
        Close(listing);
        listing.Complete();
        return await listing.Result.Task.ConfigureAwait(false);
    }

    private void Continue()
    {
        if (_wait is var (isOver, source) && isOver())
        {
            // Under a test runner's context the continuation would go to another thread.
            _wait = null;
            SynchronizationContext? context = SynchronizationContext.Current;
            SynchronizationContext.SetSynchronizationContext(null);
            source.SetResult();
            SynchronizationContext.SetSynchronizationContext(context);
        }

        if (_work is { IsCompleted: true } work)
        {
            Exception? failure = work.Exception?.InnerException;
            Abandon(failure?.Message);
            if (failure is not null && !IsTemporary(failure))
            {
                // The checkers must hear of it even if this is the relay, because the verifier runs in its task.
                Cluster.Checks.ForEach(check => check.OnThrew(Id, failure));
            }
        }
    }

    /// <summary>A witness that lags behind the directory refuses what the others allow.</summary>
    private static bool IsTemporary(Exception failure) => failure
        is TooFewAnswersException or EndNotReachedException or ExportGapException or SubscriptionRefusedException or PublishException
        or OrderException { IsFork: false };
}
