namespace Bft.Cluster.Tests.Support;

/// <summary>One cluster for all tests that restart none of its witnesses.</summary>
public sealed class SharedCluster : IAsyncLifetime
{
    public ProcessCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Cluster = await ProcessCluster.MadeAsync();
        Cluster.Launch(0, before: "env"); // Tests measure this witness's memory, so it must not get a pooled process.
        await Cluster.StartAsync();
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();
}

[CollectionDefinition(Name)]
public sealed class SharedClusterTests : ICollectionFixture<SharedCluster>
{
    public const string Name = "one cluster";
}
