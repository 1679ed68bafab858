using Bft.Samples;
using Bft.Testing;

Dictionary<string, Func<BftTestCluster, Task>> samples = new(StringComparer.Ordinal)
{
    ["price-feed"] = PriceFeed.RunAsync,
    ["release-feed"] = ReleaseFeed.RunAsync,
    ["request-reply"] = RequestReply.RunAsync,
    ["work-queue"] = WorkQueue.RunAsync,
    ["documents"] = Documents.RunAsync,
};
if (args is not [var name] || !samples.TryGetValue(name, out Func<BftTestCluster, Task>? run))
{
    await Console.Error.WriteLineAsync($"Usage: dotnet run --project samples/patterns -- {string.Join('|', samples.Keys)}");
    return 1;
}

// An application would call BftClient.Connect("cluster.yaml", "identity.key").CreateBus() instead.
await using BftTestCluster cluster = await BftTestCluster.StartAsync();
await run(cluster);
return 0;
