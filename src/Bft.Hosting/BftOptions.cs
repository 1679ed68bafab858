using Bft.Client;
using Bft.Messaging;
using Bft.Storage;

namespace Bft.Hosting;

/// <summary>The settings of an application's client. They can be bound from configuration, and are validated at start.</summary>
public sealed class BftOptions
{
    /// <summary>The path of cluster.yaml, which the client reloads when it changes. It is required.</summary>
    public string ClusterFile { get; set; } = "";

    /// <summary>The path of the client's key file. It is required.</summary>
    public string KeyFile { get; set; } = "";

    /// <inheritdoc cref="BftClientOptions.DataDirectory"/>
    public string? DataDirectory { get; set; }

    /// <inheritdoc cref="BftClientOptions.KeyPermissions"/>
    public KeyPermissions KeyPermissions { get; set; }

    /// <inheritdoc cref="BftClientOptions.Proxy"/>
    public Uri? Proxy { get; set; }

    /// <summary>The settings of the <see cref="MessageBus"/>.</summary>
    public BusOptions Bus { get; set; } = new();

    internal BftClientOptions ToClientOptions() => BftClientOptions.FromFiles(ClusterFile, KeyFile) with
    {
        WatchedClusterFile = ClusterFile,
        DataDirectory = DataDirectory,
        KeyPermissions = KeyPermissions,
        Proxy = Proxy,
    };
}
