namespace Bft.Amqp.Tests.Support;

/// <summary>The RabbitMQ and the gateway that all tests share. Each starts when a test first asks for it.</summary>
public sealed class Brokers : IAsyncLifetime
{
    public const string Collection = "Brokers";

    private readonly Lazy<Task<RabbitServer>> _rabbit = new(() => Task.Run(() => RabbitServer.StartAsync()));
    private readonly Lazy<Task<GatewayServer>> _gateway = new(() => Task.Run(() => GatewayServer.StartAsync()));

    public Task<RabbitServer> RabbitAsync() => _rabbit.Value;

    public Task<GatewayServer> GatewayAsync() => _gateway.Value;

    /// <summary>Fails if the shared gateway has logged an internal error since the last call.</summary>
    public void AssertNoInternalError() => Started(_gateway)?.AssertNoInternalError();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await (Started(_rabbit)?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (Started(_gateway)?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private static T? Started<T>(Lazy<Task<T>> server)
        where T : class => server is { IsValueCreated: true, Value.IsCompletedSuccessfully: true } ? server.Value.Result : null;
}

[CollectionDefinition(Brokers.Collection)]
public sealed class BrokersDefinition : ICollectionFixture<Brokers>;

/// <summary>The base of the test classes that use the shared brokers. Their tests run one after another.</summary>
/// <remarks>A test fails if the gateway logs an internal error while it runs.</remarks>
[Collection(Brokers.Collection)]
public abstract class BrokerTests(Brokers brokers) : IAsyncLifetime
{
    protected Brokers Brokers => brokers;

    public virtual ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public virtual ValueTask DisposeAsync()
    {
        brokers.AssertNoInternalError();
        return ValueTask.CompletedTask;
    }
}
