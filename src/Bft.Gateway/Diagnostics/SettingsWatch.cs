using Bft.ServiceDefaults;

namespace Bft.Gateway;

/// <summary>Reloads the users and the certificate when their files change, and logs the settings that have no effect.</summary>
internal static class SettingsWatch
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    public static async Task RunAsync(Hub hub)
    {
        GatewayOptions options = hub.Options;
        FileWatch cluster = new(options.ClusterPath);
        ReportUnused(hub);
        while (!hub.Stopping.IsCancellationRequested)
        {
            await Task.Delay(Interval, hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (options.Secrets?.HasChanged() == true | options.Reload.TryTake())
            {
                hub.Access.Reload();
                ReportUnused(hub);
            }

            if (cluster.HasChanged())
            {
                hub.Monitoring.Log.RestartGateway(options.ClusterPath!);
            }
        }
    }

    private static void ReportUnused(Hub hub)
    {
        Configuration.ClusterFile cluster = hub.Client.Cluster;
        string[] patterns = [.. hub.Options.Patterns.Select(pattern => pattern.Name)];
        string[] written =
        [
            .. patterns, .. hub.Options.NamedTopics.Where(hub.Writer.MayPublish).Select(topic => topic.Name),
            .. cluster.Clients.Select(client => $"inbox/{client.Name}"),
        ];
        string[] read =
        [
            .. patterns, .. hub.Options.NamedTopics.Where(hub.Topics.MayRead).Select(topic => topic.Name),
            $"inbox/{cluster.ClientOf(hub.Client.Identity)?.Name}", "group/*",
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
