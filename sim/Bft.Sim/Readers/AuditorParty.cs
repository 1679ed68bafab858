using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A correct client that again and again lists topics and streams, or reads a topic to its end (R8, R9).</summary>
/// <remarks>
/// It runs the client's own <see cref="HistoryQueries"/>. Their tasks are completed on the simulator's thread and continue
/// there at once, so a run stays deterministic.
/// </remarks>
internal sealed class AuditorParty(SimulatedCluster cluster, int id, string name) : Party(cluster, id, name), IHistoryHost
{
    private const long Millisecond = 1_000_000;
    private const int AuditsAfterHealing = 2;

    private static readonly string[][] Filters =
        [["fx/#"], ["fx/+/usd"], ["fx/+"], ["+"], ["#"], ["größe", "fx/eur"], ["+/+/+", "orders"], ["fx"], ["nothing/of/it"]];

    private Committee _known = cluster.Committee;
    private IAuditorCalls? _calls;
    private Task? _audit;
    private long _dueAt;
    private int _doneAfterHealing;
    private bool _isAfterHealing;

    public override Committee Known => _known;

    long IHistoryHost.MonotonicMs => SteadyMs;

    public DateTimeOffset UtcNow => DateTimeOffset.FromUnixTimeMilliseconds(ClockMs);

    public bool MayOnlyList(Topic topic) => false;

    public Completeness Checker => field ??= Cluster.Checks.OfType<Completeness>().Single();

    public override void Adopt(Committee newest)
    {
        _known = newest;
        Cluster.OnAdopted(this, newest);
        _calls?.MoveTo(newest);
        Cluster.Network.CloseAllOf(this);
    }

    public override void OnOpened(Connection connection)
    {
        if (_calls?.OnOpened(connection) != true)
        {
            Cluster.Network.Close(connection);
        }
    }

    public override void OnClosed(Connection connection) => Step(calls => calls.OnClosed(connection));

    public override void OnMessage(Connection connection, byte[] bytes) => Step(calls => calls.OnMessage(connection, bytes));

    Task<Listings> IHistoryHost.ListAsync(QueryFrame query, CancellationToken cancellationToken) =>
        Begin(new AuditorListing(Cluster, this, query)).Result.Task;

    async Task<TopicEnd> IHistoryHost.SearchAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        Checker.OnSearch();
        TopicEnd? end = await Begin(new AuditorSubscription(Cluster, this, topic, options, onBatch: null)).Result.Task.ConfigureAwait(false);
        Checker.OnSearched();
        return end!;
    }

    public async Task ReadAsync(Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch, CancellationToken cancellationToken)
    {
        Checker.OnRead();
        await Begin(new AuditorSubscription(Cluster, this, topic, options, onBatch)).Result.Task.ConfigureAwait(false);
    }

    void IHistoryHost.Notify(ClientNotice notice)
    {
        if (notice is EndUnconfirmed end)
        {
            Cluster.Simulation.Probe("end reported as unconfirmed (R9)", Id);
            Checker.OnWarned(end.Tips);
        }
    }

    protected override void OnStart() => Checker.Auditor = Id;

    protected override void OnCrash() => (_calls, _audit) = (null, null);

    protected override void OnTick()
    {
        if (_audit is null && Cluster.Simulation.Now >= _dueAt && _doneAfterHealing < AuditsAfterHealing)
        {
            _isAfterHealing = Cluster.IsHealed;
            _audit = AuditAsync(Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id));
        }

        Step(calls => calls.OnTick());
    }

    public T Begin<T>(T calls)
        where T : IAuditorCalls
    {
        _calls = calls;
        return calls;
    }

    /// <summary>Passes an event on. When that completes the calls, the audit continues up to its next calls.</summary>
    private void Step(Action<IAuditorCalls> happen)
    {
        if (_calls is { } calls)
        {
            happen(calls);
            if (calls.IsOver)
            {
                _calls = null;
                Cluster.Network.CloseAllOf(this);

                // Under a test runner's context the continuation would go to another thread.
                SynchronizationContext? context = SynchronizationContext.Current;
                SynchronizationContext.SetSynchronizationContext(null);
                calls.Complete();
                SynchronizationContext.SetSynchronizationContext(context);
            }
        }

        if (_calls is null && _audit is { } audit)
        {
            _audit = null;
            _dueAt = Cluster.Simulation.Now
                + (Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id).Between(1, 2 * Cluster.Plan.AuditEveryMilliseconds) * Millisecond);
            OnOver(audit);
        }
    }

    private void OnOver(Task audit)
    {
        if (audit.IsCompletedSuccessfully)
        {
            _doneAfterHealing += _isAfterHealing ? 1 : 0;
            Checker.IsDone = _doneAfterHealing == AuditsAfterHealing;
        }
        else if (audit.Exception?.InnerException is TooFewAnswersException or EndNotReachedException or ExportGapException)
        {
            Cluster.Simulation.Note(TraceKind.Note, Id, audit.Exception.InnerException.Message);
        }
        else
        {
            Cluster.OnThrown(this, audit.Exception?.InnerException ?? new InvalidOperationException("An audit waits for something other than its calls."));
        }
    }

    private Task AuditAsync(Lot lot)
    {
        Topic topic = lot.Of(Cluster.Topics);
        SubscriptionOptions options = new() { UntilEnd = true, AllowGaps = true, Subjects = lot.Below(3) > 0 ? lot.Of(Filters) : null };
        long agoMs = lot.Between(0, lot.Of([500, 3_000, 20_000]));
        Checker.OnBegin(topic);
        return lot.Below(8) switch
        {
            _ when Cluster.Plan.HasProofs => new AuditorExport(Cluster, this, topic).RunAsync(lot),
            0 => ListTopicsAsync(lot.Of(["", "topic-", "topic-1"]), lot.Of([1, 2, 100])),
            1 => ListStreamsAsync(Checker.SomePositions(ref lot)),
            2 or 3 => ReadToEndAsync(topic, options with { Tail = lot.Of([0, 1, 2, 3, 5, 20, SubscriptionOptions.TailMax]) }, null),
            4 or 5 => ReadToEndAsync(topic, options with { Since = UtcNow.AddMilliseconds(-agoMs) }, Cluster.Simulation.Now - (agoMs * Millisecond)),
            6 => ReadToEndAsync(topic, options with { StartAt = Checker.SomePositions(ref lot) }, null),
            _ => ReadToEndAsync(topic, options, null),
        };
    }

    private async Task ReadToEndAsync(Topic topic, SubscriptionOptions asked, long? since)
    {
        Cluster.Simulation.Note(TraceKind.Note, Id, $"reads {topic}: tail {asked.Tail}, since {since}, subjects {string.Join(' ', asked.Subjects ?? [])}");
        ReadPlan plan = await new HistoryQueries(this).ResolveAsync(topic, asked, saved: null, CancellationToken.None).ConfigureAwait(false);
        SubscriptionOptions options = plan.Options;
        Checker.OnResolved(
            new Reading(options.StartAt ?? new Cursor(topic), options.Until!, asked.Subjects) { Tail = asked.Tail, Since = since },
            plan.FoundEnd!.Unconfirmed);
        await ReadAsync(topic, options, Take, CancellationToken.None).ConfigureAwait(false);
        Checker.OnReadToEnd();
    }

    /// <summary>Walks through a batch as a subscription's loop does.</summary>
    private void Take(DeliveredBatch batch)
    {
        List<(int, ulong?)> messages = [];
        for (int position = batch.FirstPosition; position < batch.Count; position = batch.NextSelected(position + 1))
        {
            Delivery delivery = batch[position];
            messages.Add((position, delivery.Error == Protocol.Bodies.DecodeError.None ? OwnBody.Fingerprint(delivery.Message) : null));
        }

        Checker.OnMessages(batch.Covered.Batch.Reference, messages);
    }

    private async Task ListStreamsAsync(Cursor from)
    {
        Cluster.Simulation.Note(TraceKind.Note, Id, $"lists the streams of {from.Topic}");
        Checker.OnStreams(from, await new HistoryQueries(this).GetStreamsAsync(from, CancellationToken.None).ConfigureAwait(false));
    }

    private async Task ListTopicsAsync(string prefix, int limit)
    {
        Cluster.Simulation.Note(TraceKind.Note, Id, $"lists the topics '{prefix}', {limit} at a time");
        for (string? after = ""; after is not null;)
        {
            QueryFrame query = new() { Prefix = prefix, After = after, Limit = limit };
            TopicPage page = await new HistoryQueries(this).GetTopicsAsync(query, CancellationToken.None).ConfigureAwait(false);
            Checker.OnTopics(query, page);
            after = page.Next;
        }
    }
}

/// <summary>The calls of one listing or one subscription of the auditor.</summary>
internal interface IAuditorCalls : IClientCalls
{
    bool IsOver { get; }

    /// <summary>Completes the task that the audit waits for.</summary>
    void Complete();
}
