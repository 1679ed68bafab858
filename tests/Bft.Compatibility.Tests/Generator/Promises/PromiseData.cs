namespace Bft.Compatibility.Tests;

/// <summary>Writes what came with 0.4.0 into one cluster, so that its test has to start the witnesses only once.</summary>
internal static class PromiseData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        string formerAdmin = $", \"{FixtureKeys.KeyOf("former-admin")}\"";
        string yaml = $$"""
              "rates": { publish: ["*"], read: ["*"] }
              "status": { publish: ["*"], read: ["*"] }
            organisations:
              - name: acme
                admins: ["{{FixtureKeys.KeyOf("admin")}}"{{formerAdmin}}]
                topics: ["acme/*", "amqp-*"]
                retainBytes: 1000000000

            """;
        cluster.Create(yaml, messageBytesMax: 512 * 1024); // An ordered topic needs that much.
        FixtureKeys.WriteClient(folder, "admin");
        FixtureKeys.WriteClient(folder, "former-admin");

        // With large segments the only checkpoint is the one below, so records lie both in it and after it.
        cluster.SegmentBytes = 64 << 20;
        cluster.Start(0, 1, 2, 3);
        await folder.WhenServingAsync(cluster.Timeout);
        await DirectoryData.AddClientsAsync(cluster, "alice", "bob", "broker", "orderer1", "orderer2");
        await PromiseAsync(cluster, "acme/ledger", "none");
        await HoldData.HoldForTwoGroupsAsync(cluster);
        await KeepByFormerAdminAsync(cluster);
        await cluster.WhenSettledAsync();
        await cluster.StopAsync(0, 1, 2, 3);
        foreach (int index in ClusterFolder.Witnesses)
        {
            StoppedWitness.WriteCheckpointWithPages(folder, index);
        }

        cluster.Replace(formerAdmin, "");
        cluster.Start(0, 1, 2, 3);
        await folder.WhenServingAsync(cluster.Timeout);
        await PromiseAsync(cluster, "acme/decade", "10y");
        await OrderData.WriteAsync(cluster);
        await HoldData.CopyJobsAsync(cluster);
        await SendMailAsync(cluster);
        await StandbyData.WriteAsync(cluster);
        await cluster.RunAsAsync("alice", "export $bft/directory --out directory.export");
        await cluster.WhenSettledAsync();
        await cluster.SaveAsync("promises");
    }

    /// <summary>Leaves two messages in an append-only topic, a receipt with a timestamp, and an export with heads.</summary>
    private static async Task PromiseAsync(ReleasedCluster cluster, string topic, string age)
    {
        string file = Path.GetFileName(topic);
        await cluster.RunAsAsync("admin", $"topic add {topic} --publish alice --read * --append-only --retain-age {age}");
        await cluster.RunAsAsync("alice", $"publish {topic} first");
        await cluster.RunAsAsync("alice", $"publish {topic} second --timestamp --receipt {file}.receipt");
        await cluster.RunAsAsync("alice", $"export {topic} --out {file}.export");
    }

    /// <summary>Once that admin is gone, only the witnesses' own records keep the wider entry from deleting the message.</summary>
    private static async Task KeepByFormerAdminAsync(ReleasedCluster cluster)
    {
        await cluster.RunAsAsync("admin", "topic add acme/brief/* --publish alice --read alice --retain-age 1s");
        await cluster.RunAsAsync("former-admin", "topic add acme/brief/kept --retain-age none");
        await cluster.RunAsAsync("alice", "publish acme/brief/kept kept");
    }

    private static async Task SendMailAsync(ReleasedCluster cluster)
    {
        FixtureKeys.WriteEncryptionKey(cluster.Folder, 1);
        await cluster.RunAsAsync("client", "encryption-key");
        await cluster.RunAsAsync("alice", "send client read");
        await cluster.RunAsAsync("alice", "send client unread");
        await cluster.RunAsAsync("alice", "send client encrypted --encrypt");
        await cluster.RunAsAsync("client", "inbox --count 1");
    }
}
