using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Client;

/// <summary>Something that the operator of an orderer should read.</summary>
/// <param name="Description">Sentences for a log, which name the topic.</param>
/// <param name="IsWarning">Whether somebody may have to act.</param>
public sealed record OrdererNotice(string Description, bool IsWarning) : ClientNotice
{
    internal static OrdererNotice Of(string topic, string text, bool isWarning = true) => new(PlainText.Escape($"Topic '{topic}': {text}"), isWarning);
}

/// <summary>Another orderer with the same key is using the data directory.</summary>
public sealed class OrdererInUseException : BftException
{
    internal OrdererInUseException(string folder)
        : base($"Another orderer with this key is running, and uses {folder}.")
    {
    }
}

/// <summary>What an orderer knows of one topic.</summary>
internal sealed class OrdererFigures
{
    internal OrdererFigures()
    {
    }

    /// <summary>The ordered topic.</summary>
    public Topic Topic { get; internal init; }

    /// <summary>Whether this orderer proposes the cuts.</summary>
    public bool IsLeader { get; internal init; }

    /// <inheritdoc cref="OrderStatus.Term"/>
    public long Term { get; internal init; }

    /// <inheritdoc cref="OrderStatus.Height"/>
    public long Height { get; internal init; }

    /// <summary>The number of certified batches that have no position yet.</summary>
    public long WaitingBatches { get; internal init; }

    /// <summary>How long the oldest of those has waited.</summary>
    public TimeSpan Lag { get; internal init; }
}

/// <summary>Orders the topics that name the client's key as an orderer, as <c>bft order run</c> does.</summary>
/// <remarks>
/// It works for its own organisation, and for those that its admin has accepted (<see cref="DirectoryEdit.AcceptOrdersOf"/>).
/// It keeps its votes in the client's data directory. Never copy that or restore it from a backup, and never run one key twice.
/// It reports through the client's notices, as <see cref="OrdererNotice"/>.
/// </remarks>
/// <param name="client">The client with the orderer's key.</param>
internal sealed class OrdererService(BftClient client)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<Digest, OrdererRun> _runs = new();
    private readonly Dictionary<Digest, (CancellationTokenSource Stop, Task Task)> _tasks = []; // bound: the calls of one key
    private HashSet<Digest> _declined = [];
    private long _ignored;

    /// <summary>The <see cref="Pause"/> of an orderer that sets none, which is 100 ms.</summary>
    public static TimeSpan DefaultPause { get; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The least time between a leader's cuts while messages keep coming. A lone message does not wait for it.</summary>
    /// <value>From 0 to 1 s.</value>
    public TimeSpan Pause
    {
        get;
        init => field = value >= TimeSpan.Zero && value <= TimeSpan.FromSeconds(1)
            ? value
            : throw new ArgumentOutOfRangeException(nameof(value), "The pause must be from 0 to 1 s.");
    } = DefaultPause;

    /// <summary>Whether the service has read the directory, and knows its topics.</summary>
    public bool IsReady { get; private set; }

    /// <summary>The number of malformed or forged records that the service has ignored.</summary>
    public long IgnoredRecords => Volatile.Read(ref _ignored);

    /// <summary>Returns the figures of each topic. Any thread may call it.</summary>
    public IReadOnlyList<OrdererFigures> Measure() => [.. _runs.Values.Select(run => run.Measure())];

    /// <summary>Runs until it is cancelled. It waits for witnesses that are down, and follows the directory.</summary>
    /// <exception cref="InvalidOperationException">The client has no data directory.</exception>
    /// <exception cref="OrdererInUseException">Another orderer is using it.</exception>
    /// <exception cref="DiskException">A vote could not be saved.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        string data = client.DataDirectory ?? throw new InvalidOperationException("An orderer needs a data directory.");
        string folder = DataFolders.OrdersOf(data, client.Cluster.Committee.Cluster, client.Identity);
        using DirectoryLock taken = DirectoryLock.TryTake(folder) ?? throw new OrdererInUseException(folder);
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task following = FollowDirectoryAsync(ending.Token);
        Task reporting = ReportPlacedAsync(ending.Token);
        try
        {
            while (true)
            {
                Task changed = client.NextDirectory();
                await UpdateAsync(folder).ConfigureAwait(false);
                Task woken = await Task.WhenAny([changed, following, reporting, .. _tasks.Values.Select(one => one.Task)]).ConfigureAwait(false);
                await woken.ConfigureAwait(false);
            }
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll([following, reporting, .. _tasks.Keys.ToArray().Select(StopAsync)])
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>D9: a client follows the directory by itself only while it has a call.</summary>
    private async Task FollowDirectoryAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                if (!IsReady || _runs.Values.All(run => run.HasStopped))
                {
                    await client.Directory.RefreshAsync(cancellationToken).ConfigureAwait(false);
                    if (!IsReady)
                    {
                        IsReady = true;
                        client.Notify(new OrdererNotice($"ready as {client.Cluster.NameOf(client.Identity)}.", IsWarning: false));
                    }
                }
            }
            catch (TooFewAnswersException failure) when (!failure.IsRefusal)
            {
                // The witnesses may start after the orderer.
            }

            await Task.Delay(RetryDelay, client.Time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>O16: the topics take turns, so that the reports need only one of the key's calls.</summary>
    private async Task ReportPlacedAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(ReportInterval, client.Time, cancellationToken).ConfigureAwait(false);
            foreach (OrdererRun run in _runs.Values.Where(run => !run.HasStopped))
            {
                try
                {
                    await run.ReportPlacedAsync(cancellationToken).ConfigureAwait(false);
                }
                catch (BftException)
                {
                    // The witnesses keep more until the next report.
                }
            }
        }
    }

    private async Task UpdateAsync(string folder)
    {
        ClusterFile cluster = client.Cluster;
        OrdererDuty duty = new(cluster, client.Identity);
        Dictionary<Digest, TopicOrder> chosen = [];
        foreach (TopicOrder order in duty.Named)
        {
            if (duty.WhyAbsent(order, hasBegun: () => Directory.Exists(VotesOf(order).Path)) is not { } reason)
            {
                chosen.Add(order.OrderId, order);
            }
            else if (!_declined.Contains(order.OrderId))
            {
                client.Notify(OrdererNotice.Of(order.Name, reason));
            }
        }

        _declined = [.. duty.Named.Select(order => order.OrderId).Except(chosen.Keys)];
        await Task.WhenAll(_tasks.Keys.Except(chosen.Keys).ToArray().Select(StopAsync)).ConfigureAwait(false);
        foreach (TopicOrder order in chosen.Values.Where(order => !_tasks.ContainsKey(order.OrderId)))
        {
            CancellationTokenSource stop = new();
            VoteFolder votes = VotesOf(order);
            _tasks[order.OrderId] = (stop, Task.Run(() => OrderAsync(order, votes, stop.Token)));
        }

        foreach (OrdererRun run in _runs.Values)
        {
            run.Use(cluster);
        }

        VoteFolder VotesOf(TopicOrder order) => new(folder, duty.OwnerOf(order), order.OrderId);
    }

    private async Task StopAsync(Digest order)
    {
        _tasks.Remove(order, out (CancellationTokenSource Stop, Task Task) running);
        await running.Stop.CancelAsync().ConfigureAwait(false);
        await running.Task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        running.Stop.Dispose();
        _runs.TryRemove(order, out _);
    }

    private async Task OrderAsync(TopicOrder order, VoteFolder folder, CancellationToken stopping)
    {
        await OrderUntilFatalAsync(order, folder, stopping).ConfigureAwait(false);

        // The run stays in the figures, so that its lag raises the alert.
        if (_runs.TryGetValue(order.OrderId, out OrdererRun? run))
        {
            run.MarkStopped();
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, client.Time, stopping).ConfigureAwait(false);
    }

    /// <summary>A topic that cannot be read or written starts again from its disk, and holds up no other.</summary>
    private async Task OrderUntilFatalAsync(TopicOrder order, VoteFolder folder, CancellationToken stopping)
    {
        string? reported = null;
        while (true)
        {
            try
            {
                using OrdererStore store = new(folder, order.Genesis);
                OrdererRun run = _runs[order.OrderId] = new OrdererRun(client, order.Genesis, store, Pause)
                {
                    OnIgnored = count => Interlocked.Add(ref _ignored, count),
                };
                run.Use(client.Cluster);
                await run.RunAsync(stopping).ConfigureAwait(false);
            }
            catch (BftException failure) when (failure is SubscriptionException or PublishException or TooFewAnswersException)
            {
                await Task.Delay(RetryDelay, client.Time, stopping).ConfigureAwait(false);
                if (failure.Message != reported)
                {
                    reported = failure.Message;
                    client.Notify(new OrdererNotice(reported, IsWarning: true));
                }

                if (failure is OrderException { IsFork: true })
                {
                    return;
                }
            }
            catch (Exception failure) when (failure is not (OperationCanceledException or ObjectDisposedException or DiskException))
            {
                // An owner with a quorum of its own can drive its order beyond any limit. That must not stop other owners' orders.
                client.Notify(OrdererNotice.Of(order.Name, $"This orderer has stopped ordering the topic. {failure.Message}"));
                return;
            }
        }
    }
}
