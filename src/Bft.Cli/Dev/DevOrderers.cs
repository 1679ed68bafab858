using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;

namespace Bft.Cli.Dev;

/// <summary>Runs the clients of `bft dev` whose names begin with "orderer", each from when a topic first names it.</summary>
internal sealed class DevOrderers(ClusterFolder folder, TimeProvider time, Action<OrdererNotice> show)
{
    private const string Name = OrderEdits.OrdererName;

    private readonly Dictionary<PublicKey, Task> _running = []; // bound: the keys in the folder

    /// <summary>Adds the client that `bft topic add --ordered` looks for, unless the folder has had it before.</summary>
    public async Task AddClientAsync(ClusterFile cluster, CancellationToken cancellationToken)
    {
        string marker = Path.Combine(folder.Root, ".orderer");
        string key = folder.ClientKey(Name);
        if (File.Exists(marker) || !cluster.Directory.IsUsed || !File.Exists(folder.AdminKey))
        {
            return;
        }

        await using BftClient admin = BftClient.Connect(new BftClientOptions { Cluster = cluster, KeyFile = folder.AdminKey });
        DirectoryEdit edit = await admin.Directory.EditAsync(cancellationToken);
        if (edit.Cluster.ClientNamed(Name, admin.Identity) is null)
        {
            if (!File.Exists(key))
            {
                ClientKeys.Make(key, KeyPermissions.Strict);
            }

            edit.AddClient(ClientKeys.Sign(key, KeyPermissions.Strict, $"{Name}@{edit.Organisation.Name}", cluster));
            await admin.Directory.ApplyAsync(edit, cancellationToken);
        }

        await File.WriteAllTextAsync(marker, "", cancellationToken);
    }

    /// <param name="follower">A client whose directory says which orderers are needed.</param>
    /// <param name="isFollowing">Whether that client has calls of its own, which keep its directory current.</param>
    /// <param name="cancellationToken">Stops the orderers.</param>
    public async Task RunAsync(BftClient follower, bool isFollowing, CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                ClusterFile cluster = isFollowing ? follower.Cluster : await follower.Directory.RefreshAsync(cancellationToken);
                foreach (PublicKey key in cluster.Directory.Orders.SelectMany(order => order.Keys).Where(key => !_running.ContainsKey(key)))
                {
                    string name = DirectoryNames.ShortOf(cluster.NameOf(key) ?? "");
                    if (name.StartsWith(Name, StringComparison.Ordinal) && File.Exists(folder.ClientKey(name)))
                    {
                        _running[key] = OrderAsync(cluster, folder.ClientKey(name), cancellationToken);
                    }
                }

                await Task.Delay(Polling.PauseFor(TimeSpan.FromSeconds(1), time), time, cancellationToken);
            }
        }
        finally
        {
            await Task.WhenAll(_running.Values).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task OrderAsync(ClusterFile cluster, string key, CancellationToken cancellationToken)
    {
        try
        {
            await using BftClient client = BftClient.Connect(new BftClientOptions
            {
                Cluster = cluster,
                KeyFile = key,
                WatchedClusterFile = folder.ClusterFilePath,
                OnNotice = notice =>
                {
                    if (notice is OrdererNotice own)
                    {
                        show(own);
                    }
                },
            });
            await new OrdererService(client).RunAsync(cancellationToken);
        }
        catch (Exception error) when (error is BftException or IOException)
        {
            Session.Warn($"The orderer with the key {key} does not run here: {error.Message}");
        }
    }
}
