using System.Collections.Concurrent;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Bft.Hosting;

/// <summary>Passes a topic's jobs to a handler, and logs those that fail. If it cannot work, the process ends with an error.</summary>
/// <remarks>The handler's type is null for a function, whose services are not known before it runs.</remarks>
internal sealed class HostedConsumer(
    IServiceProvider services, string topic, ConsumeOptions options, Func<IServiceProvider, Job, CancellationToken, Task> handler,
    Type? handlerType) : BackgroundService, IHostedLifecycleService
{
    private static readonly TimeSpan DirectoryTimeout = TimeSpan.FromSeconds(3);

    private readonly ILogger _logger = services.GetRequiredService<ILogger<Consumer>>();
    private readonly ConcurrentDictionary<Type, bool> _constructed = []; // bound: the application's services
#pragma warning disable CA2213 // It has no timer, and the consumer may still read its token while the host is disposed.
    private readonly CancellationTokenSource _stopping = new();
#pragma warning restore CA2213
    private TaskCompletionSource? _hostStarted; // null if the service is started by hand, without a host
    private Task _consuming = Task.CompletedTask;

    /// <summary>Checks the type of the jobs at the start, or is null for plain jobs.</summary>
    public Action<MessageBus>? CheckJobType { get; init; }

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            MessageBus bus = services.GetRequiredService<MessageBus>();
            CheckJobType?.Invoke(bus);
            await CheckAsync(bus.Client).ConfigureAwait(false);

            // Unless it must read the directory, the consumer checks its rights and takes its locks before it first waits.
            Task ready = Task.WhenAll(_hostStarted?.Task ?? Task.CompletedTask, options.BeginAfter ?? Task.CompletedTask);
            _consuming = bus.ConsumeAsync(topic, HandleAsync, options with { OnDeadLetter = OnDeadLetter, BeginAfter = ready }, _stopping.Token);
            await (_consuming.IsFaulted ? _consuming : Task.CompletedTask).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OperationCanceledException)
        {
            // The host stops no service after a failed start, and a consumer that is not stopped counts as crashed.
            ProcessExit.OnFailure();
            await Task.WhenAll(services.GetServices<IHostedService>().OfType<HostedConsumer>().Select(one => one.EndAsync(cancellationToken)))
                .ConfigureAwait(false);
            throw;
        }

        await base.StartAsync(CancellationToken.None).ConfigureAwait(false);
    }

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        _hostStarted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return Task.CompletedTask;
    }

    /// <summary>Jobs begin only now, because a later service that fails to start would end them like a crash.</summary>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _hostStarted?.TrySetResult();
        return Task.CompletedTask;
    }

    /// <summary>The host stops its services one by one, and no job may begin while it waits for another service.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken) => _stopping.CancelAsync();

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await EndAsync(cancellationToken).ConfigureAwait(false);
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
    }

    public override void Dispose()
    {
        _stopping.Cancel();
        base.Dispose();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            await _consuming.ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // This is the clean stop.
        }
        catch (Exception)
        {
            ProcessExit.OnFailure();
            throw;
        }
    }

    private async Task EndAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _consuming.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_consuming.IsCompleted)
        {
            _logger.NotStopped(topic);
            ProcessExit.OnFailure();
        }
    }

    /// <summary>
    /// The host starts while the directory cannot be read. The consumer then waits, and the witnesses decide.
    /// </summary>
    private async Task<bool> MayReadAsync(BftClient client)
    {
        using CancellationTokenSource limit = TimeProvider.System.StartTimeout(DirectoryTimeout);
        try
        {
            return await client.Directory.CheckAsync(cluster => cluster.MayRead(new Topic(topic), client.Identity), limit.Token)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is TooFewAnswersException or EndNotReachedException or OperationCanceledException)
        {
            return true;
        }
    }

    private async Task CheckAsync(BftClient client)
    {
        if (!await MayReadAsync(client).ConfigureAwait(false))
        {
            throw new SubscriptionRefusedException(new Topic(topic), client.Cluster.Directory.Organisations.Count > 0
                ? $"this key may not read the jobs. {client.Cluster.HowToAllow(new Topic(topic), client.Identity, toRead: true)}"
                : "cluster.yaml does not let this key read the jobs. Add it to the topic's 'read' list in every copy.");
        }

        if (handlerType is not null)
        {
            await InScopeAsync(scope => Task.FromResult(scope.GetRequiredService(handlerType))).ConfigureAwait(false);
        }
    }

    private async Task HandleAsync(Job job, CancellationToken cancellationToken)
    {
        try
        {
            await InScopeAsync(scope => handler(scope, job, cancellationToken)).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not WorkerSetupException && !_stopping.IsCancellationRequested)
        {
            _logger.JobFailed(error, job.DeliveryCount, job.Position);
            throw;
        }
        catch (Exception error) when (error is not (WorkerSetupException or OperationCanceledException))
        {
            // Database and gRPC clients report a cancellation with exceptions of their own.
            _logger.JobInterrupted(error, job.Position);
            throw new OperationCanceledException("The host is stopping.", error, _stopping.Token);
        }
    }

    private async Task InScopeAsync(Func<IServiceProvider, Task> work)
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            HandlerServices scoped = new(scope.ServiceProvider, topic, _constructed);
            try
            {
                await work(scoped).ConfigureAwait(false);
            }
            catch (WorkerSetupException) when (scoped.Failure is { } cause)
            {
                _logger.NotConstructed(cause, topic);
                throw;
            }
        }
    }

    private void OnDeadLetter(MessagePosition job, string reason)
    {
        _logger.DeadLetter(job, reason);
        options.OnDeadLetter?.Invoke(job, reason);
    }
}
