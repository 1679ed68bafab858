using Bft.Client;
using Bft.Messaging;

namespace Bft.Gateway;

/// <summary>What lasts for as long as the gateway's process does. A standby has many runs in that time.</summary>
/// <param name="Bus">The connections to the witnesses.</param>
/// <param name="Options">The settings.</param>
/// <param name="Monitoring">The log and the metrics.</param>
/// <param name="Folder">The gateway's part of the data directory.</param>
internal sealed record GatewayProcess(MessageBus Bus, GatewayOptions Options, Monitoring Monitoring, string Folder)
{
    public Access Access { get; } = new(Options, Monitoring.Log);

    /// <summary>Is cancelled when the cluster is restored from backups.</summary>
    public CancellationToken Restored { get; } = Bus.Client.NextRestore;

    /// <summary>A standby keeps no journal, or it would publish a crashed run's last messages when it takes over days later.</summary>
    public PublisherOptions PublisherOptions { get; } =
        new() { DisposeTimeout = TimeSpan.FromSeconds(2), KeepJournal = !Options.IsStandby, AllowLossOnDispose = true };
}
