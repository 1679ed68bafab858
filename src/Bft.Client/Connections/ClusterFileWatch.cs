using Bft.Configuration;
using Bft.Storage;

namespace Bft.Client;

/// <summary>Reloads a client whenever its cluster.yaml changes.</summary>
internal static class ClusterFileWatch
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    public static async Task RunAsync(BftClient client, string path, CancellationToken disposed)
    {
        // Most commands end before this, and so pay nothing for the watch.
        await Task.Delay(Interval, client.Time, disposed).ConfigureAwait(false);
        FileWatch files = new(path, ClusterFile.ChainPathOf(path));
        if (!PathTarget.MayBePipe(path))
        {
            // The file may have changed between its first reading and the start of the watch.
            Reload(client, path, unless: client.Options.Cluster);
        }

        while (true)
        {
            await Task.Delay(Polling.PauseFor(Interval, client.Time), client.Time, disposed).ConfigureAwait(false);
            if (files.HasChanged())
            {
                Reload(client, path, unless: null);
            }
        }
    }

    private static void Reload(BftClient client, string path, ClusterFile? unless)
    {
        try
        {
            SettingsFile.ThrowIfPipe(path, ClusterFile.ChainPathOf(path));
            ClusterFile file = ClusterFile.Load(path);
            if (file.Committee.Epoch != unless?.Committee.Epoch || file.ToYaml() != unless.ToYaml())
            {
                client.Notify(client.Committees.TryReload(file) is { } reason
                    ? new ClusterFileRejected(path, reason)
                    : new ClusterFileReloaded(path, client.Cluster));
            }
        }
        catch (Exception error) when (error is ClusterFileException or IOException or UnauthorizedAccessException)
        {
            client.Notify(new ClusterFileRejected(path, error.Message));
        }
    }
}
