using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Writes a cluster that has compacted its journals, and was then restored from backups.</summary>
internal static class RestoreData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        using ClusterFolder backups = new();
        cluster.Create($$"""
            organisations:
              - name: acme
                admins: ["{{FixtureKeys.KeyOf("admin")}}"]
                topics: ["acme/*"]

            """);
        FixtureKeys.WriteClient(folder, "admin");
        cluster.SegmentBytes = 64 << 20;
        await StartAsync(cluster);
        await DirectoryData.AddClientsAsync(cluster, "alice", "bob");
        await cluster.RunAsAsync("admin", "topic add acme/* --publish *@acme --read *");
        await CompactAsync(cluster);
        await cluster.RunAsAsync("client", "publish log kept-0");
        await cluster.RunAsAsync("client", "publish log kept-1 --receipt kept.receipt");
        await cluster.WhenSettledAsync();
        await cluster.StopAsync(0, 1, 2, 3);
        MachineTraces.Remove(folder);
        CopyData(folder, backups);

        await StartAsync(cluster);
        await cluster.RunAsAsync("client", "publish log lost");
        await cluster.RunAsAsync("client", "subscribe log --cursor told --until-end");
        await cluster.RunAsAsync("client", "subscribe log --cursor untold --until-end");
        await cluster.RunAsAsync("admin", "client remove bob");
        await cluster.RunAsAsync("admin", "group add forgotten --members alice");
        await cluster.StopAsync(0, 1, 2, 3);
        CopyData(backups, folder);

        for (int index = 0; index < 3; index++)
        {
            await cluster.BftAsync("committee", "restore", "restore.bft", "--index", $"{index}", "--yes");
        }

        cluster.Start(0, 1, 2, 3);
        await cluster.BftAsync("committee", "status", "--wait", "2m", "--index", "0");
        await cluster.RunAsAsync("admin", "client remove bob");
        await cluster.RunAsAsync("alice", "publish acme/news before");
        await cluster.RunAsAsync("client", "publish log after --receipt after.receipt");
        await cluster.RunAsAsync("client", "subscribe log --cursor told --until-end");
        await cluster.RunAsAsync("client", "export log --out log.export");
        await cluster.WhenSettledAsync();
        await cluster.SaveAsync("restored");
    }

    private static Task StartAsync(ReleasedCluster cluster)
    {
        cluster.Start(0, 1, 2, 3);
        return cluster.Folder.WhenServingAsync(cluster.Timeout);
    }

    /// <summary>A purge makes the witnesses compact at once. They would otherwise wait for 16 MiB of padding.</summary>
    private static async Task CompactAsync(ReleasedCluster cluster)
    {
        await cluster.PublishAsync(Compacted, 0, ClusterContents.CompactedBatches);
        await File.WriteAllLinesAsync(cluster.Folder.PathOf("filler.txt"), Enumerable.Repeat(new string('.', 15_000), 200));
        await cluster.RunAsAsync("alice", "publish acme/filler --lines filler.txt --no-journal");
        File.Delete(cluster.Folder.PathOf("filler.txt"));
        await cluster.RunAsAsync("admin", "topic purge acme/filler --yes");
        await cluster.UntilAsync(() => Task.FromResult(ClusterFolder.Witnesses.All(
            index => !File.Exists(Path.Combine(cluster.Folder.WitnessData(index), "0000000000000001.journal")))));
    }

    private static void CopyData(ClusterFolder from, ClusterFolder to)
    {
        foreach (int index in ClusterFolder.Witnesses)
        {
            Directory.CreateDirectory(to.WitnessData(index)).Delete(recursive: true);
            Folders.Copy(from.WitnessData(index), to.WitnessData(index));
        }
    }
}
