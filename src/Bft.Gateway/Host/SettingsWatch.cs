using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Gateway;

/// <summary>Applies changes of the users, the certificate and cluster.yaml, and logs the settings that have no effect.</summary>
internal sealed class SettingsWatch(
    BftClient client, Access access, TopicSet feeds, TopicWriter writer, StateLock stateLock, GatewayOptions options,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time) : IRunLoop
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    public async Task RunAsync()
    {
        FileWatch key = options.KeyWatch ?? new(client.Options.KeyFile);
        ClusterFile applied = client.Options.Cluster;
        ReportUnused();
        while (!lifetime.Stopping.IsCancellationRequested)
        {
            await time.PauseAboutAsync(Interval, lifetime.Stopping);
            if (access.ReloadIfChanged())
            {
                ReportUnused();
            }

            access.CheckDates();
            if (client.Cluster is var cluster && cluster != applied)
            {
                Apply(applied, cluster);
                applied = cluster;
            }

            if (key.HasChanged())
            {
                // The connections belong to the key with which the gateway has started.
                monitoring.Log.RestartGateway(client.Options.KeyFile!);
            }
        }
    }

    private void Apply(ClusterFile before, ClusterFile cluster)
    {
        if (cluster.Edge.PerKeyMax != before.Edge.PerKeyMax)
        {
            monitoring.Log.RestartGateway("perKeyMax in cluster.yaml");
        }

        using (stateLock.Enter())
        {
            feeds.OpenNamed();
            feeds.OnRightsChanged();
            foreach (Topic topic in feeds.Unloaded.Where(topic => cluster.MayRead(topic, client.Identity)))
            {
                monitoring.Log.RestartGateway($"The right to read '{topic}', which has saved state,");
            }
        }
    }

    private void ReportUnused()
    {
        ClusterFile cluster = client.Cluster;

        // With a directory, any right and any client may be added later.
        string[] patterns = [.. (client.UsesDirectory ? options.AllTopics : options.Patterns)
            .Select(pattern => pattern.Name)];
        string[] written =
        [
            .. patterns, .. options.NamedTopics.Where(writer.MayPublish).Select(topic => topic.Name),
            .. client.UsesDirectory ? ["inbox/*"] : cluster.Clients.Select(client => $"inbox/{client.Name}"),
        ];
        string[] read =
        [
            .. patterns, .. options.NamedTopics.Where(feeds.MayRead).Select(topic => topic.Name),
            $"inbox/{cluster.NameOf(client.Identity)}", "group/*",
        ];
        foreach (User user in access.Users?.All ?? [])
        {
            User.Unmatched(user.Publish, written).ForEach(pattern => monitoring.Log.PatternUnused(pattern, "publish", user.Name));
            User.Unmatched(user.Read, read).ForEach(pattern => monitoring.Log.PatternUnused(pattern, "read", user.Name));
        }
    }
}
