using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Wire.Dialing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Bft.Hosting;

/// <summary>Passes an ordered topic to a projection, from the position that it has stored. If it cannot, the process ends with an error.</summary>
/// <remarks>A failed call may have taken effect all the same, so each try begins by loading the position.</remarks>
internal sealed class HostedProjection(IServiceProvider services, Topic topic, ProjectionOptions options, Type type) : BackgroundService
{
    /// <summary>So many digits of the order's id tell a position from those of other topics and earlier orders.</summary>
    private const int IdDigits = 16;

    private readonly ILogger _logger = services.GetRequiredService<ILogger<IProjection>>();
    private volatile string? _failure;
    private string? _position;
    private bool _isApplying;

    /// <summary>Says why the projection is not advancing, or is null.</summary>
    public string? Failure => _failure;

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            // A service that cannot be constructed is a fault of the deployment, and no later try would mend it.
            await InScopeAsync(_ => Task.CompletedTask).ConfigureAwait(false);
        }
        catch
        {
            ProcessExit.OnFailure();
            throw;
        }

        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        MessageBus bus = services.GetRequiredService<MessageBus>();
        Retry retry = new(Backoff.Background, bus.Client.Time) { When = error => error is FailedTryException, OnFailed = OnFailed };
        try
        {
            await retry.RunAsync(token => FollowAsync(bus, token), stoppingToken).ConfigureAwait(false);
        }
        catch (Exception) when (!stoppingToken.IsCancellationRequested)
        {
            ProcessExit.OnFailure();
            throw;
        }
    }

    private async Task FollowAsync(MessageBus bus, CancellationToken cancellationToken)
    {
        string? stored = null;
        await CallAsync(async projection => stored = await projection.LoadPositionAsync(cancellationToken).ConfigureAwait(false))
            .ConfigureAwait(false);

        // Only a message that has failed and is still the next one can fail again.
        if (!_isApplying || stored != _position)
        {
            _failure = null;
        }

        _position = stored;
        OrderGenesis order = await OrderHost.AwaitAsync(bus.Client, topic, cancellationToken).ConfigureAwait(false);
        string prefix = $"{order.Id.ToString()[..IdDigits]}/";
        ReadOptions reading = new()
        {
            StartAtPosition = stored is null ? default(OrderPosition) : Parse(stored, prefix),
            AllowGaps = options.AllowGaps,
            IncludeExpired = true,

            // Otherwise the deletion of an abandoned upload's parts would look like a gap.
            OnBatchPassed = passed => StepAsync(null, new OrderPosition(passed.OrderPosition!.Value.Batch + 1)),
        };
        int restores = bus.Client.Cluster.Committee.Restores.Count;
        try
        {
            await foreach (ReceivedMessage message in bus.ReadAsync(topic.Name, reading, cancellationToken).ConfigureAwait(false))
            {
                await StepAsync(message, After(message)).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is IOException || (error is OrderException && bus.Client.Cluster.Committee.Restores.Count > restores))
        {
            throw new FailedTryException(error);
        }

        async Task StepAsync(ReceivedMessage? message, OrderPosition next)
        {
            PositionChange position = new(_position, $"{prefix}{next}");
            _isApplying = true;
            await CallAsync(projection => projection.ApplyAsync(message, position, cancellationToken)).ConfigureAwait(false);
            _isApplying = false;
            _position = position.To;
            _failure = null;
        }
    }

    /// <summary>A position within a finished batch would make the deletion of that batch look like a gap.</summary>
    private static OrderPosition After(ReceivedMessage message)
    {
        OrderPosition own = message.OrderPosition!.Value;
        return message.EndsBatch ? new OrderPosition(own.Batch + 1) : own with { Index = own.Index + 1 };
    }

    private OrderPosition Parse(string stored, string prefix) =>
        stored.StartsWith(prefix, StringComparison.Ordinal) && OrderPosition.TryParse(stored[prefix.Length..], out OrderPosition next)
            ? next
            : throw new OrderException(
                topic, $"{type.Name} has stored the position '{stored}', which is none of this topic's present order. "
                    + "Check the cluster and the topic, or delete the projection's data and position so that it begins again.");

    private async Task CallAsync(Func<IProjection, Task> call)
    {
        try
        {
            await InScopeAsync(call).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            throw new FailedTryException(error);
        }
    }

    private async Task InScopeAsync(Func<IProjection, Task> call)
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            await call((IProjection)scope.ServiceProvider.GetRequiredService(type)).ConfigureAwait(false);
        }
    }

    private void OnFailed(Exception error)
    {
        _failure = $"The projection {type.Name} of '{topic}' fails, and tries again.";
        _logger.ProjectionFailed(error.InnerException!, type.Name, topic.Name);
    }

    private sealed class FailedTryException(Exception cause) : Exception(cause.Message, cause);
}
