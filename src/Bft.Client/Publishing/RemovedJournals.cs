using Bft.Configuration;

namespace Bft.Client;

/// <summary>Deletes a client's journals in topics that were removed with their messages. Thread-safe.</summary>
internal sealed class RemovedJournals(BftClient client)
{
    private readonly Lock _gate = new();
    private Task _sweeping = Task.CompletedTask;
    private bool _isQueued;

    /// <summary>Completes when all sweeps that were asked for have ended.</summary>
    public Task Swept => Volatile.Read(ref _sweeping);

    /// <summary>Starts a sweep in the background. A journal that is in use stays until a later one.</summary>
    public void Sweep()
    {
        lock (_gate)
        {
            if (client.DataDirectory is { } data && !_isQueued)
            {
                _isQueued = true;
                _sweeping = _sweeping.ContinueWith(_ => Sweep(data), TaskScheduler.Default);
            }
        }
    }

    private void Sweep(string data)
    {
        lock (_gate)
        {
            _isQueued = false;
        }

        ClusterFile cluster = client.Cluster;
        string all = DataFolders.JournalsIn(data);
        HashSet<string> present = new(Directory.Exists(all) ? Directory.GetDirectories(all) : [], StringComparer.Ordinal);
        var removed =
            from key in present.Count == 0 ? [] : client.FormerKeys().Append(client.Identity)
            from topic in cluster.Directory.PurgedTopics()
            let folder = DataFolders.JournalOf(data, cluster.Committee.Cluster, key, topic)
            where present.Contains(folder) && cluster.Directory.IsDeleted(topic)
            select (folder, cluster.Directory.PurgeOf(topic)!.Value.Record.Version);
        foreach ((string folder, ulong counter) in removed)
        {
            try
            {
                PublisherFolder.DeleteIfSpent(folder, cluster.Committee.Cluster, counter);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or BftException)
            {
                // The journal stays, and a publisher that opens it reports what is wrong.
            }
        }
    }
}
