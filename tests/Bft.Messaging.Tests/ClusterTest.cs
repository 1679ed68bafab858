using System.Text;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>Gives each test a cluster of its own, and ends it if it hangs.</summary>
public abstract class ClusterTest : IAsyncLifetime
{
    protected BftTestCluster Cluster { get; private set; } = null!;

    protected CancellationToken Limit { get; } = new CancellationTokenSource(TimeSpan.FromMinutes(3)).Token;

    protected virtual TestClusterOptions Options => new() { Topics = ["short: {publish: ['*'], read: ['*'], retainAge: 4s}"] };

    protected static Message Text(string text, string key = "") => new(Encoding.UTF8.GetBytes(text)) { Key = Encoding.UTF8.GetBytes(key) };

    public virtual async Task InitializeAsync() => Cluster = await BftTestCluster.StartAsync(Options, Limit);

    public virtual Task DisposeAsync() => Cluster.DisposeAsync().AsTask();
}
