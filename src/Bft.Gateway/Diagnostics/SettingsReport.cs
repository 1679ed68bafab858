using Bft.ServiceDefaults;

namespace Bft.Gateway;

/// <summary>Logs the settings that have no effect: patterns that match nothing, and files that were edited after the start.</summary>
internal static class SettingsReport
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    public static async Task RunAsync(Hub hub)
    {
        (string Path, FileWatch Watch)[] files = [.. hub.Options.Files.Select(path => (path, new FileWatch(path)))];
        string[] inboxes = [.. hub.Client.Cluster.Clients.Select(client => $"inbox/{client.Name}")];
        string[] written = [.. hub.WrittenTopics.Select(topic => topic.Name), .. inboxes];
        string[] read = [.. hub.Feeds.Select(feed => feed.Topic.Name), $"inbox/{hub.Client.Cluster.ClientOf(hub.Client.Identity)?.Name}"];
        foreach (User user in hub.Options.Users?.All ?? [])
        {
            User.Unmatched(user.Publish, written).ForEach(pattern => hub.Monitoring.Log.PatternUnused(pattern, "publish", user.Name));
            User.Unmatched(user.Read, read).ForEach(pattern => hub.Monitoring.Log.PatternUnused(pattern, "read", user.Name));
        }

        while (!hub.Stopping.IsCancellationRequested)
        {
            await Task.Delay(Interval, hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach ((string path, _) in files.Where(file => file.Watch.HasChanged()))
            {
                hub.Monitoring.Log.RestartGateway(path);
            }
        }
    }
}
