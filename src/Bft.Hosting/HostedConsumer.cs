using Bft.Messaging;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Bft.Hosting;

/// <summary>Passes a topic's jobs to a handler, and logs those that fail.</summary>
internal sealed class HostedConsumer<THandler>(IServiceProvider services, string topic, ConsumeOptions options) : BackgroundService
    where THandler : class, IJobHandler
{
    private readonly ILogger _logger = services.GetRequiredService<ILogger<Consumer>>();

    protected override Task ExecuteAsync(CancellationToken stoppingToken) => services.GetRequiredService<MessageBus>().ConsumeAsync(
        topic,
        HandleAsync,
        options with
        {
            OnDeadLetter = (job, reason) =>
            {
                _logger.DeadLetter(job, reason);
                options.OnDeadLetter?.Invoke(job, reason);
            },
        },
        stoppingToken);

    private async Task HandleAsync(Job job, CancellationToken cancellationToken)
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            try
            {
                await scope.ServiceProvider.GetRequiredService<THandler>().HandleAsync(job, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception error) when (!cancellationToken.IsCancellationRequested)
            {
                _logger.JobFailed(error, job.DeliveryCount, job.Position);
                throw;
            }
        }
    }
}
