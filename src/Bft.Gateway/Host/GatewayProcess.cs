using Bft.Client;
using Bft.Messaging;

namespace Bft.Gateway;

/// <summary>What lasts for as long as the gateway's process does. A standby has many runs in that time.</summary>
/// <param name="Bus">The connections to the witnesses.</param>
/// <param name="Options">The settings.</param>
/// <param name="Monitoring">The log and the metrics.</param>
/// <param name="Place">G2: a number that no other living process has, and that the next one in its folder gets too.</param>
internal sealed record GatewayProcess(MessageBus Bus, GatewayOptions Options, Monitoring Monitoring, long Place)
{
    public Access Access { get; } = new(Options, Monitoring.Log);

    /// <summary>Is kept from the end of a run that could not save its state until the next has loaded one.</summary>
    public LastRun? LastRun { get; set; }

    /// <summary>A journal would publish a crashed run's last messages whenever its disk is used again, perhaps days later.</summary>
    public PublisherOptions PublisherOptions { get; } =
        new() { DisposeTimeout = TimeSpan.FromSeconds(2), KeepJournal = false, AllowLossOnDispose = true };
}
