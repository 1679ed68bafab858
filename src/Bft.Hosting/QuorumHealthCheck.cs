using Bft.Client;
using Bft.Wire.Frames;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Bft.Hosting;

/// <summary>Asks the witnesses for their state, which is their own claim. It also reports what keeps the application's readers waiting.</summary>
internal sealed class QuorumHealthCheck(IBftClient client, IEnumerable<IHostedService> services) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        WitnessHealth[] witnesses = await client.GetStatusAsync(cancellationToken).ConfigureAwait(false);
        int serving = witnesses.Count(witness => witness.Status?.State == WitnessState.Serving);
        int quorum = client.Cluster.Committee.Size.Quorum;
        string[] troubles =
        [
            .. ((client as BftClient)?.Orders.Stalled ?? []).Select(stall => $"The order of '{stall.Topic}' is stalled. {stall.Reason}"),
            .. services.OfType<HostedProjection>().Select(projection => projection.Failure).OfType<string>(),
        ];
        HealthStatus status = serving < quorum || troubles.Length > 0 ? context.Registration.FailureStatus
            : serving < witnesses.Length ? HealthStatus.Degraded
            : HealthStatus.Healthy;
        return new HealthCheckResult(
            status, string.Join(' ', [$"{serving} of {witnesses.Length} witnesses are serving. Publishing needs {quorum}.", .. troubles]));
    }
}
