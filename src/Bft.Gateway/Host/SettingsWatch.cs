using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Gateway;

/// <summary>Applies changes of the users, the certificate and cluster.yaml, and logs the settings that have no effect.</summary>
internal static class SettingsWatch
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    public static async Task RunAsync(Hub hub)
    {
        GatewayOptions options = hub.Options;
        FileWatch key = options.KeyWatch ?? new(hub.Client.Options.KeyFile);
        ClusterFile applied = hub.Client.Options.Cluster;
        ReportUnused(hub);
        while (!hub.Stopping.IsCancellationRequested)
        {
            await hub.Time.PauseAboutAsync(Interval, hub.Stopping);
            if (hub.Access.ReloadIfChanged())
            {
                ReportUnused(hub);
            }

            hub.Access.CheckDates();
            if (hub.Client.Cluster is var cluster && cluster != applied)
            {
                Apply(hub, applied, cluster);
                applied = cluster;
            }

            if (key.HasChanged())
            {
                // The connections belong to the key with which the gateway has started.
                hub.Monitoring.Log.RestartGateway(hub.Client.Options.KeyFile!);
            }
        }
    }

    private static void Apply(Hub hub, ClusterFile before, ClusterFile cluster)
    {
        if (cluster.Edge.PerKeyMax != before.Edge.PerKeyMax)
        {
            hub.Monitoring.Log.RestartGateway("perKeyMax in cluster.yaml");
        }

        using (hub.StateLock.Enter())
        {
            hub.Topics.OpenNamed();
            hub.OnTopicsChanged();
            foreach (Topic topic in hub.Topics.Unloaded.Where(topic => cluster.MayRead(topic, hub.Client.Identity)))
            {
                hub.Monitoring.Log.RestartGateway($"The right to read '{topic}', which has saved state,");
            }
        }
    }

    private static void ReportUnused(Hub hub)
    {
        ClusterFile cluster = hub.Client.Cluster;

        // With a directory, any right and any client may be added later.
        string[] patterns = [.. (hub.Directory.IsUsed ? hub.Options.AllTopics : hub.Options.Patterns)
            .Select(pattern => pattern.Name)];
        string[] written =
        [
            .. patterns, .. hub.Options.NamedTopics.Where(hub.Writer.MayPublish).Select(topic => topic.Name),
            .. hub.Directory.IsUsed ? ["inbox/*"] : cluster.Clients.Select(client => $"inbox/{client.Name}"),
        ];
        string[] read =
        [
            .. patterns, .. hub.Options.NamedTopics.Where(hub.Topics.MayRead).Select(topic => topic.Name),
            $"inbox/{cluster.NameOf(hub.Client.Identity)}", "group/*",
        ];
        foreach (User user in hub.Access.Users?.All ?? [])
        {
            User.Unmatched(user.Publish, written).ForEach(pattern => hub.Monitoring.Log.PatternUnused(pattern, "publish", user.Name));
            User.Unmatched(user.Read, read).ForEach(pattern => hub.Monitoring.Log.PatternUnused(pattern, "read", user.Name));
        }
    }
}

/// <summary>Carries a SIGHUP to the gateway. Thread-safe.</summary>
internal sealed class ReloadRequest
{
    private int _isSet;

    public void Set() => Volatile.Write(ref _isSet, 1);

    public bool TryTake() => Interlocked.Exchange(ref _isSet, 0) == 1;
}
