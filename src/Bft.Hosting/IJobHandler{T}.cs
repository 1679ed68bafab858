using Bft.Messaging;

namespace Bft.Hosting;

/// <summary>Handles the jobs of a hosted consumer as values. Each delivery gets a handler from a new service scope.</summary>
/// <typeparam name="T">The type of the jobs. A job that is no such value becomes a dead letter without reaching a handler.</typeparam>
public interface IJobHandler<T>
{
    /// <summary>Returning acknowledges the job. Throwing gives it back, to be tried again or to become a dead letter.</summary>
    Task HandleAsync(Job<T> job, CancellationToken cancellationToken);
}
