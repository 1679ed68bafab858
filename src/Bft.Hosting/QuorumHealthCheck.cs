using Bft.Client;
using Bft.Wire.Frames;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Bft.Hosting;

/// <summary>Asks the witnesses for their state, which is their own claim.</summary>
internal sealed class QuorumHealthCheck(IBftClient client) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        WitnessHealth[] witnesses = await client.GetStatusAsync(cancellationToken).ConfigureAwait(false);
        int serving = witnesses.Count(witness => witness.Status?.State == WitnessState.Serving);
        int quorum = client.Cluster.Committee.Size.Quorum;
        HealthStatus status = serving == witnesses.Length ? HealthStatus.Healthy
            : serving >= quorum ? HealthStatus.Degraded
            : context.Registration.FailureStatus;
        return new HealthCheckResult(status, $"{serving} of {witnesses.Length} witnesses are serving. Publishing needs {quorum}.");
    }
}
