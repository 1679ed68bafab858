namespace Bft.Gateway.Tests;

/// <summary>Four witnesses in this process. Each gateway gets a key of its own, and with it its own saved state.</summary>
public sealed class GatewayCluster : IAsyncLifetime
{
    private const int GatewaysMax = 160;

    private static readonly string[] Clients = ["other", .. Enumerable.Range(1, GatewaysMax).Select(number => $"gw{number}")];

    private int _gateways;

    public BftTestCluster Witnesses { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Witnesses = await BftTestCluster.StartAsync(
        new()
        {
            Clients = Clients,
            Groups = ["workers", "others", "reloaded"],
            Topics = [$"brief-*: {{publish: [{string.Join(", ", Clients)}], read: [{string.Join(", ", Clients)}], retainAge: 1s}}"],
        });

    public async ValueTask DisposeAsync() => await Witnesses.DisposeAsync();

    /// <summary>Starts a gateway that serves one new topic, which has the gateway's name.</summary>
    internal async Task<LocalGateway> StartAsync(Func<GatewayOptions, GatewayOptions>? change = null)
    {
        LocalGateway gateway = new(Witnesses, $"gw{Interlocked.Increment(ref _gateways)}", change ?? (options => options));
        await gateway.StartAsync();
        return gateway;
    }
}

[CollectionDefinition(Name)]
public sealed class GatewayClusterCollection : ICollectionFixture<GatewayCluster>
{
    public const string Name = "cluster";
}
