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
    /// <remarks>A witness that lags stores several batches under one certificate, and retention deletes those only together.</remarks>
    protected async Task StoredEverywhereAsync(string topic, int batches)
    {
        await using BftClient client = Cluster.Connect("carol");
        while ((await client.GetStatusAsync(Limit)).Any(witness =>
            witness.Status?.Streams.Where(stream => stream.Topic.Name == topic).Sum(stream => (long?)stream.Tip?.Value + 1) < batches))
        {
            await Task.Delay(10, Limit);
        }
    }
}
