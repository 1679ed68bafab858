using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Hosts the <see cref="Orderer"/> of one topic: two tasks read for it, and a third takes its steps.</summary>
internal sealed class OrdererRun
{
    private const long ReadMs = 60_000;
    private const long ReportMs = 60_000;
    private const long StalledMs = 10_000;
    private const long CollectMs = 15_000;

    /// <summary>An orderer needs no bodies, so it asks for a subject that nobody uses (R8).</summary>
    private static readonly SubscriptionOptions WithoutBodies = new() { Subjects = ["$bft/none"], QueueBytesMax = 4 * 1024 * 1024 };

    private readonly BftClient _client;
    private readonly OrderGenesis _order;
    private readonly OrdererStore _store;
    private readonly Orderer _orderer;
    private readonly PositionReports _placed;
    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly Dictionary<PublicKey, long> _reportedAtMs = []; // bound: the keys that may write
    private CancellationTokenSource? _reading;
    private long? _stoppedAtMs;
    private (int Charter, long Term, bool IsStalled, bool HasTwin) _reported = (-1, 0, false, false);

    public OrdererRun(BftClient client, OrderGenesis order, OrdererStore store, TimeSpan pause)
    {
        _client = client;
        _order = order;
        _store = store;
        _placed = new PositionReports(client, order.Topic, BuiltInTopics.OrderConsumer);
        OrderHost host = new(client, order, WithoutBodies, CancellationToken.None);
        _orderer = new Orderer(host.Chain, client.Committees.Current.Session.Signer, store.Saved, host.ClosedUpTo)
        {
            PauseMs = (long)pause.TotalMilliseconds,
        };
        store.Saved.Clear();
    }

    public required Action<int> OnIgnored { get; init; }

    /// <summary>Whether the orderer has given this order up, and so has no call for it.</summary>
    public bool HasStopped
    {
        get
        {
            lock (_gate)
            {
                return _stoppedAtMs is not null;
            }
        }
    }

    private long NowMs => _client.Time.MonotonicMs;

    private Topic Topic => _order.Topic;

    public OrdererFigures Measure()
    {
        lock (_gate)
        {
            return new OrdererFigures
            {
                Topic = Topic,
                IsLeader = _orderer.Leader == _client.Identity,
                Term = _orderer.Term,
                Height = _orderer.Cuts.Height,
                WaitingBatches = _orderer.WaitingBatches,
                Lag = TimeSpan.FromMilliseconds(NowMs - (_orderer.WaitingSinceMs ?? _stoppedAtMs) ?? 0),
            };
        }
    }

    public void MarkStopped()
    {
        lock (_gate)
        {
            _stoppedAtMs = NowMs;
        }
    }

    public void Use(ClusterFile cluster)
    {
        lock (_gate)
        {
            _orderer.Wanted = cluster.Directory.OrderOf(Topic.Name) is { } entry && entry.OrderId == _order.Id ? entry.Wanted : null;
            _orderer.ApprovesWanted = cluster.Directory.OwnerOf(Topic)?.Name == cluster.Rules.Clients.HomeOf(_client.Identity);
            _orderer.RefreshMs = (long?)cluster.PolicyFor(CutReader.TopicOf(Topic))?.RetainAge?.TotalMilliseconds / 4;
        }

        _changed.Set();
    }

    /// <summary>O16: tells the witnesses which slots have positions, if the topic has consumers.</summary>
    public Task ReportPlacedAsync(CancellationToken cancellationToken)
    {
        Frontier frontier;
        lock (_gate)
        {
            frontier = _orderer.Frontier;
        }

        // A position outlasts a restore (O7), so nothing has to be checked before the report is sent.
        IEnumerable<Slot> ends = frontier.Streams.Select(run => new Slot(run.Stream.Id, run.End));
        return _placed.SendAsync(generation: 0, ends, beforeSending: static () => { }, cancellationToken);
    }

    /// <summary>Runs until it is stopped or fails.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        OrderHost host = new(_client, _order, WithoutBodies, ending.Token);
        PublisherOptions options = new() { KeepJournal = false, DisposeTimeout = TimeSpan.FromSeconds(1), AllowLossOnDispose = true };
        Publisher publisher = await _client.OpenPublisherAsync(CutReader.TopicOf(Topic), options, stopping).ConfigureAwait(false);
        await using (((IAsyncDisposable)publisher).ConfigureAwait(false))
        {
            TaskCompletionSource hasRead = new(TaskCreationOptions.RunContinuationsAsynchronously);
            Task[] tasks =
            [
                Task.Run(() => ReadRecordsAsync(host, hasRead), CancellationToken.None),
                Task.Run(() => ReadTopicAsync(ending.Token), CancellationToken.None),
                Task.Run(() => StepAsync(publisher, hasRead.Task, ending.Token), CancellationToken.None),
            ];
            Task first = await Task.WhenAny([.. tasks, publisher.Completion]).ConfigureAwait(false);
            await ending.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(tasks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (hasRead.Task.IsCompleted && tasks[2].Exception?.InnerException is null or PublishException)
            {
                using CancellationTokenSource soon = _client.Time.StartTimeout(options.DisposeTimeout, CancellationToken.None);

                // After a failed reading the orderer starts again at once, and can go on leading.
                if (stopping.IsCancellationRequested)
                {
                    _orderer.Resign();
                }

                // The votes of an ended order stay, and a checkpoint makes them small.
                _orderer.NeedsCheckpoint = true;
                await ((Task)StepOnceAsync(publisher, soon.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await first.ConfigureAwait(false);
        }
    }

    /// <summary>Each record has its sender's whole state, so the last one of each stream is enough.</summary>
    private async Task ReadRecordsAsync(OrderHost host, TaskCompletionSource hasRead)
    {
        Cursor end = (await host.GetHeadAsync(CutReader.TopicOf(Topic)).ConfigureAwait(false)).Positions;
        Cursor start = new(end.Topic);
        foreach ((StreamId stream, CursorPosition at) in end.Positions)
        {
            start.Set(stream, new CursorPosition(at.Next.Preceding));
        }

        HashSet<StreamId> unread = [.. end.Positions.Keys];
        IOrderFeed feed = await host.OpenAsync(start, end).ConfigureAwait(false);
        await using (feed.ConfigureAwait(false))
        {
            while (true)
            {
                if (unread.Count == 0)
                {
                    hasRead.TrySetResult();
                }

                FeedItem? item = await feed.NextAsync(ReadMs).ConfigureAwait(false);
                unread.ExceptWith(item?.StreamsPassing(end) ?? []);
                if (item?.Stream?.Publisher is { } sender)
                {
                    OnRecords(sender, item);
                }
                else if (item?.Purge is not null)
                {
                    lock (_gate)
                    {
                        _orderer.OnRecordsPurged();
                    }

                    _changed.Set();
                }
            }
        }
    }

    private void OnRecords(PublicKey sender, FeedItem item)
    {
        int bad;
        lock (_gate)
        {
            bad = _orderer.OnRecords(sender, item.Slot, item.Messages);
        }

        OnIgnored(bad);
        _changed.Set();
        if (bad > 0 && !(NowMs < _reportedAtMs.GetValueOrDefault(sender, long.MinValue) + ReportMs))
        {
            _reportedAtMs[sender] = NowMs;
            Report($"Ignored a malformed or forged record of {NameOf(sender)}, in batch {item.Slot.Sequence} of its stream {item.Slot.Stream}.");
        }
    }

    private async Task ReadTopicAsync(CancellationToken ending)
    {
        while (true)
        {
            using CancellationTokenSource reading = CancellationTokenSource.CreateLinkedTokenSource(ending);
            Cursor start = new(Topic);
            lock (_gate)
            {
                _reading = reading;
                foreach (SlotRun run in _orderer.Frontier.Streams)
                {
                    start.Set(run.Stream.Id, new CursorPosition(run.End));
                }
            }

            try
            {
                await ReadTopicAsync(start, reading).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (!ending.IsCancellationRequested)
            {
                // The orderer has asked for a new reading.
            }
            finally
            {
                lock (_gate)
                {
                    _reading = null;
                }
            }
        }
    }

    private async Task ReadTopicAsync(Cursor start, CancellationTokenSource reading)
    {
        Dictionary<StreamId, StreamHeader> headers = []; // bound: the topic's streams
        OrderHost host = new(_client, _order, WithoutBodies, reading.Token);
        Cursor? head = start.Positions.Count == 0 ? (await host.GetHeadAsync(Topic).ConfigureAwait(false)).Positions : null;
        EarlierSlots slots = new(_orderer, head ?? new Cursor(Topic));
        IOrderFeed feed = await host.OpenAsync(start, head).ConfigureAwait(false);
        await using (feed.ConfigureAwait(false))
        {
            while (true)
            {
                FeedItem? item = await feed.NextAsync(slots.IsCollecting ? CollectMs : ReadMs).ConfigureAwait(false);
                item?.Release();
                if (item is null && slots.IsCollecting)
                {
                    // This waits out an outage, which must not count as a stream that the witnesses cannot serve.
                    await host.GetHeadAsync(Topic).ConfigureAwait(false);
                }

                // O2: deleted slots get their positions too, but a gap names its stream only by the id.
                if (item?.Gap is { IsLost: false } gap && !headers.ContainsKey(gap.Stream))
                {
                    HeadRound round = await new HeadCalls(_client.Committees).GetRoundAsync(Topic, reading.Token).ConfigureAwait(false);
                    headers = round.Streams.ToDictionary(stream => stream.Header.Id, stream => stream.Header);
                }

                lock (_gate)
                {
                    reading.Token.ThrowIfCancellationRequested();
                    if (item?.Batch?.Batch.Statement.Statement is { } batch)
                    {
                        slots.Add(batch.Header, batch.Sequence.Following, batch.Ancestor, NowMs);
                    }
                    else if (item?.Gap is { IsLost: false } deleted && headers.TryGetValue(deleted.Stream, out StreamHeader? header))
                    {
                        slots.Add(header, deleted.Floor, default, NowMs);
                    }
                    else if (item?.Purge is { } purge)
                    {
                        _orderer.OnPurged(purge.Counter);
                    }

                    slots.OnRead(item, NowMs);
                }

                _changed.Set();
            }
        }
    }

    private async Task StepAsync(Publisher publisher, Task hasRead, CancellationToken ending)
    {
        await hasRead.WaitAsync(ending).ConfigureAwait(false);
        using ITimer timer = _client.Time.CreateTimer(_ => _changed.Set(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        while (true)
        {
            long wakeAtMs = await StepOnceAsync(publisher, ending).ConfigureAwait(false);
            timer.Change(TimeSpan.FromMilliseconds(Math.Clamp(wakeAtMs - NowMs, 0, ReadMs)), Timeout.InfiniteTimeSpan);
            await _changed.WaitAsync(ending).ConfigureAwait(false);
        }
    }

    private async Task<long> StepOnceAsync(Publisher publisher, CancellationToken cancellationToken)
    {
        OrdererEffects effects;
        lock (_gate)
        {
            _orderer.NeedsCheckpoint |= _store.NeedsCheckpoint;
            effects = _orderer.Step(NowMs);
            if (effects.ReadsAgain)
            {
                // The token is cancelled at once, and its callbacks run outside the lock.
                _ = _reading?.CancelAsync();
            }

            ReportChanges();
        }

        if (effects.Save.Count > 0)
        {
            _store.Save(effects.Save, effects.IsCheckpoint);
        }

        foreach (OrderRecord record in effects.Publish)
        {
            await publisher.SendAsync(record.Encode(), cancellationToken).ConfigureAwait(false);
        }

        return effects.WakeAtMs;
    }

    private void ReportChanges()
    {
        CharterChain chain = _orderer.Cuts.Chain;
        if (_orderer.Cuts.ForkHeight is { } height)
        {
            throw OrderException.OfFork(Topic, height);
        }

        bool isStalled = NowMs - _orderer.WaitingSinceMs >= StalledMs;
        if (chain.Number != _reported.Charter)
        {
            Report($"The orderers are {string.Join(", ", chain.Charter.Orderers.Select(NameOf))}.", isWarning: false);
        }

        if (chain.Number != _reported.Charter || _orderer.Term != _reported.Term)
        {
            Report($"{NameOf(_orderer.Leader)} leads the term {_orderer.Term}.", isWarning: false);
        }

        if (isStalled != _reported.IsStalled)
        {
            Report(isStalled ? "The order is stalled. `bft order status` says why." : "The order goes on.", isStalled);
        }

        if (_orderer.HasTwin && !_reported.HasTwin)
        {
            Report("This key has voted without this data directory, so it counts as faulty. Stop any second process, and replace the key.");
        }

        _reported = (chain.Number, _orderer.Term, isStalled, _orderer.HasTwin);
    }

    private string NameOf(PublicKey key) => _client.Cluster.LabelOf(key);

    private void Report(string text, bool isWarning = true) => _client.Notify(OrdererNotice.Of(Topic.Name, text, isWarning));
}
