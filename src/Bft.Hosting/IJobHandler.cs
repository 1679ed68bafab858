using Bft.Messaging;

namespace Bft.Hosting;

/// <summary>Handles the jobs of a hosted consumer. Each delivery gets a handler from a new service scope.</summary>
public interface IJobHandler
{
    /// <summary>Returning acknowledges the job. Throwing gives it back, to be tried again or to become a dead letter.</summary>
    Task HandleAsync(Job job, CancellationToken cancellationToken);
}
