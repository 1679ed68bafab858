using System.Reflection;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using static Bft.Compatibility.Tests.ClusterContents;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Writes clusters after and in the middle of a change of committee, in which witness 4 replaces witness 3.</summary>
internal static class CommitteeData
{
    /// <summary>Epoch 1 begins with the replacement, and epoch 2 with a new key for witness 1.</summary>
    public static async Task WriteChangedAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        await BeginAsync(cluster);
        await FinishAsync(cluster, 2);
        await cluster.PublishAsync(Orders, OrdersPerEpoch, OrdersPerEpoch, "orders.receipt");

        await cluster.StopAsync(1, 3);
        Directory.Delete(folder.PathOf("witness-3"), recursive: true);
        FixtureKeys.WriteRotated(folder, "witness.key.next");
        cluster.Start(1);
        await cluster.WhenSettledAsync();
        PublicKey rotated = FixtureKeys.KeyOf(FixtureKeys.Rotated);
        await cluster.BftAsync("committee", "propose", "--rotate", $"1={rotated}", "--identity", "client");
        await FinishAsync(cluster, 0, 1, 4);
        await cluster.PublishAsync(Orders, 2 * OrdersPerEpoch, OrdersPerEpoch, "orders.receipt");

        // The chain names the generator's ports. This entry lets a test give the rotated witness another one.
        cluster.Append(FollowerEntry(FixtureClusterFile.Witness(1) with { Key = rotated }));
        await cluster.BftAsync("committee", "export", "--identity", "client");
        await cluster.BftAsync("export", Orders.Name, "--identity", "client", "--out", "orders.export");
        await cluster.WhenSettledAsync();
        await cluster.SaveAsync("changed");
    }

    /// <summary>Saves the cluster after two approvals, and again after a third approval and two confirmations.</summary>
    public static async Task WriteVotesAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        await BeginAsync(cluster);
        await cluster.SaveAsync("approving");
        cluster.Start(0, 1, 2, 3, 4);
        await ConfirmTwiceAsync(cluster);
        await cluster.SaveAsync("confirming");
    }

    /// <summary>Witnesses 0, 2 and 4 know the change and cannot take over, because 1 and 3 were down and do not know it.</summary>
    public static async Task WriteTakeOverAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        await BeginAsync(cluster, "edge:\n  perKeyMax: 256\n");
        await CrowdAsync(cluster);
        await ConfirmTwiceAsync(cluster);

        // Witness 2 passes on both confirmations, and that of witness 0 is the third.
        await cluster.StopAsync(1);
        cluster.Start(0, 4);
        await cluster.UntilAsync(() => Task.FromResult(File.Exists(folder.PathOf("witness-4/data/committee.bft"))));
        await Task.Delay(10_000, cluster.Timeout); // They read each other's inventories meanwhile.
        await cluster.SaveAsync("taking-over");
    }

    private static string FollowerEntry(WitnessEntry witness) =>
        $"  - index: {witness.Index}\n    address: https://{witness.Address.Authority}\n    key: \"{witness.Key}\"\n    pin: \"{witness.Pin}\"\n";

    /// <summary>Publishes the orders of epoch 0, proposes the replacement, and has witnesses 0 and 1 approve it.</summary>
    public static async Task BeginAsync(ReleasedCluster cluster, string moreYaml = "")
    {
        cluster.Create(moreYaml + "followers:\n" + FollowerEntry(FixtureClusterFile.Witness(ClusterFolder.Newcomer)));
        FixtureKeys.WriteWitness(cluster.Folder, ClusterFolder.Newcomer);
        WitnessEntry newcomer = ClusterFile.Load(cluster.Folder.Yaml).Followers.Single();
        File.WriteAllText(
            cluster.Folder.PathOf("witness-4/witness.yaml"),
            $"address: https://{newcomer.Address.Authority}\nkey: \"{newcomer.Key}\"\npin: \"{newcomer.Pin}\"\n");
        cluster.Start(0, 1, 2, 3, 4);
        await cluster.Folder.WhenServingAsync(cluster.Timeout);
        await cluster.PublishAsync(Orders, 0, OrdersPerEpoch, "orders.receipt");
        await cluster.BftAsync("committee", "propose", "--remove", "3", "--add", "witness-4", "--identity", "client");
        File.Delete(cluster.Folder.PathOf("witness-4/witness.yaml"));
        await ApproveAsync(cluster, 0, 1);
    }

    private static async Task ApproveAsync(ReleasedCluster cluster, params int[] voters)
    {
        foreach (int voter in voters)
        {
            await cluster.BftAsync("committee", "approve", "change.bft", "--index", $"{voter}", "--yes");
        }
    }

    public static async Task FinishAsync(ReleasedCluster cluster, params int[] voters)
    {
        await ApproveAsync(cluster, voters);
        await cluster.BftAsync("committee", "status", "--wait", "2m", "--identity", "client");
    }

    /// <summary>Only witnesses 1 and 2 run when the third approval comes, and they alone ack the last orders.</summary>
    private static async Task ConfirmTwiceAsync(ReleasedCluster cluster)
    {
        await cluster.Folder.WhenServingAsync(cluster.Timeout);
        await using BftClient client = cluster.Folder.Connect();
        PublisherOptions options = new() { DisposeTimeout = TimeSpan.FromSeconds(1) };
        await using Publisher publisher = await client.OpenPublisherAsync(Orders, options, cluster.Timeout);
        await Task.Delay(8000, cluster.Timeout); // The witnesses pass on the first two approvals meanwhile.
        await cluster.StopAsync(0, 3, 4);
        for (int number = OrdersPerEpoch; number < OrdersPerEpoch + OpenOrders; number++)
        {
            await publisher.SendAsync(Create(Orders, number), cluster.Timeout);
            await Task.Delay(300, cluster.Timeout); // The pause puts each message into a batch of its own.
        }

        await ApproveUncheckedAsync(cluster, 2);
        await Task.Delay(3000, cluster.Timeout);
    }

    /// <summary>Sends the last request of <c>bft committee approve</c>, as if the others had stopped after its checks.</summary>
    private static async Task ApproveUncheckedAsync(ReleasedCluster cluster, int voter)
    {
        const BindingFlags Internal = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;
        using Ed25519Signer key = FixtureKeys.Signer($"witness-{voter}");
        await using BftClient client = BftClient.Connect(new BftClientOptions { Cluster = ClusterFile.Load(cluster.Folder.Yaml), Identity = key });
        ApprovalRequest request = new(CommitteeFiles.LoadProposal(cluster.Folder.PathOf("change.bft")));
        object committees = Property(client, "Committees");
        object[] arguments = [committees, Property(Property(committees, "Current"), "Session"), client.Cluster.Witnesses[voter], request, cluster.Timeout];
        await (Task)typeof(BftClient).Assembly.GetType("Bft.Client.CommitteeAnswer")!.GetMethod("AskAsync")!.Invoke(null, arguments)!;

        static object Property(object owner, string name) => owner.GetType().GetProperty(name, Internal)!.GetValue(owner)!;
    }

    /// <summary>Makes every witness retire incarnations of one key, and witness 0 forget some that were never certified.</summary>
    private static async Task CrowdAsync(ReleasedCluster cluster)
    {
        // A publisher finishes the batches that it finds at its start, so all open before any is abandoned.
        PublisherOptions options = new() { KeepJournal = false, DisposeTimeout = TimeSpan.Zero };
        BftClient[] clients = [.. Enumerable.Range(0, 4).Select(_ => cluster.Folder.Connect())];
        List<Publisher> publishers = [];
        while (publishers.Count < AbandonedIncarnations + CertifiedIncarnations)
        {
            publishers.Add(await clients[publishers.Count % clients.Length].OpenPublisherAsync(Crowded, options, cluster.Timeout));
            await cluster.UntilAsync(() => Task.FromResult(publishers[^1].Stream is not null));
        }

        await cluster.StopAsync(1, 2, 3, 4);
        for (int number = 0; number < AbandonedIncarnations; number++)
        {
            await publishers[number].SendAsync(Create(Crowded, number), cluster.Timeout);
        }

        await Task.Delay(35_000, cluster.Timeout); // An uncertified ack protects its incarnation for 30 s.
        await Task.WhenAll(publishers.Take(AbandonedIncarnations).Select(publisher => publisher.DisposeAsync().AsTask()));

        // Without witness 3, every certificate needs an ack of witness 0, which therefore lists every incarnation.
        cluster.Start(1, 2, 4);
        for (int number = AbandonedIncarnations; number < publishers.Count; number++)
        {
            await publishers[number].PublishAsync(Create(Crowded, number), cluster.Timeout);
        }

        cluster.Start(3);
        await Task.WhenAll(clients.Select(client => client.DisposeAsync().AsTask()));
    }
}
