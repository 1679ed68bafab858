namespace Bft.Compatibility.Tests;

/// <summary>Writes an ordered topic of two publishers, in which the second orderer has taken over from the first.</summary>
internal static class OrderData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        await cluster.RunAsAsync(
            "admin", "topic add acme/bids --publish alice,bob --read alice,bob --append-only --orderers orderer1");
        await using ChildProcess first = Start(cluster, "orderer1");
        await using ChildProcess second = Start(cluster, "orderer2");
        await cluster.RunAsAsync("bob", "publish acme/bids bid-0 --ordered");
        await cluster.RunAsAsync("alice", "publish acme/bids bid-1 --ordered");

        // An orderer of the topic's owner approves by itself.
        await cluster.RunAsAsync("admin", "topic edit acme/bids --orderers orderer2");
        await second.SaysAsync(" leads the term ");
        await cluster.RunAsAsync("bob", "publish acme/bids bid-2 --ordered");
        await cluster.RunAsAsync("admin", "order finish acme/bids");
        await first.FinishAsync(cluster.Timeout);
        await cluster.RunAsAsync("alice", "publish acme/bids bid-3 --ordered --timestamp --receipt bid.receipt");

        await cluster.RunAsAsync("bob", "subscribe acme/bids --ordered --cursor books --count 3");
        await cluster.RunAsAsync("alice", "export acme/bids --ordered --out bids.export");
        await second.KillAsync();
        await cluster.RunAsAsync("bob", "publish acme/bids bid-4");
    }

    private static ChildProcess Start(ReleasedCluster cluster, string key) =>
        new(cluster.Program, cluster.Folder.Root, ["order", "run", "--identity", key, "--stop-with-input"]);
}
