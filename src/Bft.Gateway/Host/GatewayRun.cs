using System.Net.Sockets;
using Bft.ServiceDefaults;

namespace Bft.Gateway;

/// <summary>One run of a gateway that has taken its state over: it loads the protocols, starts them, and stops them in order.</summary>
/// <remarks>
/// The stop has two steps. At <see cref="RunLifetime.Stopping"/> the clients leave, and their last messages get time to be
/// certified and read. At <see cref="RunLifetime.Stopped"/> the writer and the feeds end. The last commit follows, so that
/// it has all that the protocols did.
/// </remarks>
internal sealed class GatewayRun(
    IEnumerable<ServedProtocol> protocols, IEnumerable<IRunLoop> loops, IOwnTopic ownTopic, TopicSet feeds, RetainedStore retained,
    UndeliveredMessages undelivered, TopicWriter writer, Readiness readiness, GatewayOptions options, RunLifetime lifetime,
    TimeProvider time)
{
    public bool IsActive => !lifetime.Stopping.IsCancellationRequested;

    public Probe Probe() => readiness.Probe();

    /// <summary>Lets each part take its share of the state, and then begins to read and to commit.</summary>
    /// <exception cref="GatewayException">The state cannot be used with these settings.</exception>
    public void Load()
    {
        using (ownTopic.StateLock.Enter())
        {
            // The retained messages come first, so that they know of each new message before the protocols do.
            retained.Load();
            feeds.Load();
            undelivered.Load();
            foreach (ServedProtocol served in protocols)
            {
                served.Protocol.Load();
            }

            feeds.ApplyDirectory();
            feeds.Start();
            ownTopic.Activate();
        }
    }

    /// <summary>Serves until the lifetime stops or a task fails.</summary>
    /// <exception cref="RunEndedException">The run is superseded or cut off, or the cluster was restored.</exception>
    public async Task RunAsync()
    {
        Task running = Task.WhenAll(
        [
            lifetime.Run(() => ownTopic.WatchAsync(lifetime.Stopping)),
            .. loops.Select(loop => lifetime.Run(loop.RunAsync)),
            .. protocols.Select(served => lifetime.Run(served.Protocol.RunAsync)),
        ]);
        try
        {
            await ServeAsync();
        }
        finally
        {
            await lifetime.BeginStopAsync();
            await running;
            await lifetime.EndStopAsync();
            await Task.WhenAll(
                [writer.DisposeAsync().AsTask(), feeds.WhenStoppedAsync(), .. protocols.Select(served => served.Protocol.CloseAsync())]);
            await ownTopic.StopAsync();
        }

        if (lifetime.Failed.IsCompleted)
        {
            await lifetime.Failed;
        }
    }

    private static async Task<IListener> ListenAsync(ServedProtocol served, ConnectionBudget budget)
    {
        try
        {
            return await served.Protocol.ListenAsync(served.Address!, budget);
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            throw GatewayException.CannotListen(error, served.Option);
        }
    }

    private async Task ServeAsync()
    {
        Task watching = lifetime.Run(readiness.RunAsync);
        await writer.OpenAheadAsync(options.NamedTopics);
        await Task.WhenAny(readiness.WhenStartedAsync(), lifetime.Failed);
        if (lifetime.Stopping.IsCancellationRequested || lifetime.Failed.IsCompleted)
        {
            return;
        }

        ConnectionBudget budget = ConnectionBudget.Of(Protocols.Of(options), options.Limits, writer.PublishersMax, SystemLimits.Read());
        List<IListener> listeners = [];
        try
        {
            foreach (ServedProtocol served in protocols.Where(served => served.Address is not null))
            {
                listeners.Add(await ListenAsync(served, budget));
            }

            readiness.OnListening(string.Join(" and ", listeners.Select(listener => listener.Url)));
            await Task.WhenAny(watching, lifetime.Failed);
            await lifetime.BeginStopAsync();
            await FinishAsync(listeners);
        }
        finally
        {
            foreach (IListener listener in listeners)
            {
                await listener.DisposeAsync();
            }
        }
    }

    /// <summary>Gives the clients' last messages time to be certified and read, so that the saved state has them.</summary>
    private async Task FinishAsync(List<IListener> listeners)
    {
        using CancellationTokenSource limit = time.StartTimeout(RunLifetime.StopWait);
        await Task.WhenAll(listeners.Select(listener => listener.StopAsync(limit.Token)))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(protocols.Select(served => served.Protocol.FinishAsync()));
        await lifetime.WaitWhileFallingAsync(
            feeds.WhenCurrentAsync(["*"], lifetime.Stopped), () => ownTopic.StateLock.Locked(() => feeds.Lagging.Count));
    }
}
