using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>Gives each test a cluster of its own, and ends it if it hangs.</summary>
public abstract class ClusterTest : IAsyncLifetime
{
    protected BftTestCluster Cluster { get; private set; } = null!;

    protected CancellationToken Limit { get; } = new CancellationTokenSource(TimeSpan.FromMinutes(3)).Token;

    protected virtual TestClusterOptions Options => new() { Topics = ["short: {publish: ['*'], read: ['*'], retainAge: 4s}"] };

    protected static Message Text(string text, string key = "") => new(Encoding.UTF8.GetBytes(text)) { Key = Encoding.UTF8.GetBytes(key) };

    public virtual async ValueTask InitializeAsync() => Cluster = await BftTestCluster.StartAsync(Options, Limit);

    public virtual ValueTask DisposeAsync() => Cluster.DisposeAsync();

    /// <summary>A publisher has its certificate a moment before the witnesses have stored it.</summary>
    protected async Task StoredEverywhereAsync(string topic, int batches)
    {
        await using BftClient client = Cluster.Connect("carol");
        await client.UntilStoredAsync(topic, batches, Limit);
    }
}
