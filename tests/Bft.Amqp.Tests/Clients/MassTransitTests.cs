using System.Text;
using MassTransit;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using RabbitMQ.Client;

namespace Bft.Amqp.Tests.Clients;

public sealed record PriceRequest(string Article);

public sealed record Price(string Article, int Cents);

public sealed record BrokenOrder(string Article);

/// <summary>MassTransit declares an exchange for each type, and binds it to an exchange for each queue.</summary>
[Trait("Category", "CI")]
public sealed class MassTransitTests(Brokers brokers) : ClientTests(brokers)
{
    private readonly string _queue = $"masstransit-{Guid.NewGuid():N}";
    private readonly TaskCompletionSource<Fault<BrokenOrder>> _fault =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ServiceProvider? _services;
    private int _attempts;

    [ClientTheory, MemberData(nameof(Targets))]
    public async Task A_request_gets_its_response(Target target)
    {
        string? publisher = null;
        IBus bus = await StartAsync(target, endpoint => endpoint.Handler<PriceRequest>(request =>
        {
            // The request's own Headers come from MassTransit's envelope in the body.
            publisher = request.ReceiveContext.TransportHeaders.Get("bft-publisher", "none");
            return request.RespondAsync(new Price(request.Message.Article, 250));
        }));

        Response<Price> response = await bus.CreateRequestClient<PriceRequest>(ChildProcess.StepTimeout)
            .GetResponse<Price>(new PriceRequest("tea"));

        Assert.Equal(new Price("tea", 250), response.Message);
        Assert.Equal(PublisherOn(target), publisher);
    }

    [ClientTheory, MemberData(nameof(Targets))]
    public async Task The_message_of_a_faulting_consumer_lands_in_the_error_queue(Target target)
    {
        IBus bus = await StartAsync(target, endpoint =>
        {
            endpoint.UseMessageRetry(retry => retry.Immediate(2));
            endpoint.Handler<BrokenOrder>(_ => throw new InvalidDataException($"Attempt {++_attempts} failed."));
            endpoint.Handler<Fault<BrokenOrder>>(fault => Task.FromResult(_fault.TrySetResult(fault.Message)));
        });

        await bus.Publish(new BrokenOrder("tea"), ProcessCluster.Deadline);

        Assert.Equal(new BrokenOrder("tea"), (await _fault.Task.WaitAsync(ChildProcess.StepTimeout)).Message);

        // The bus stops only after it has moved the message and acked the original.
        await _services!.GetRequiredService<IBusControl>().StopAsync(ProcessCluster.Deadline);
        ConnectionFactory factory = new() { Uri = new(await AddressOfAsync(target)) };
        await using IConnection connection = await factory.CreateConnectionAsync();
        await using IChannel channel = await connection.CreateChannelAsync();
        BasicGetResult? moved = await channel.BasicGetAsync($"{_queue}_error", autoAck: true);
        Assert.NotNull(moved);
        Assert.Contains("\"tea\"", Encoding.UTF8.GetString(moved.Body.Span), StringComparison.Ordinal);
        Assert.Equal("Attempt 3 failed.", HeaderOf(moved, "MT-Fault-Message"));
        Assert.Equal(PublisherOn(target), HeaderOf(moved, "bft-publisher"));
        Assert.Equal(0u, await channel.QueueDeleteAsync($"{_queue}_error"));
        Assert.Equal(0u, await channel.QueueDeleteAsync(_queue));
    }

    public override async ValueTask DisposeAsync()
    {
        if (_services is not null)
        {
            await _services.GetRequiredService<IBusControl>().StopAsync(ProcessCluster.Deadline);
            await _services.DisposeAsync();
        }

        await base.DisposeAsync();
    }

    private static string HeaderOf(BasicGetResult message, string name) =>
        message.BasicProperties.Headers!.TryGetValue(name, out object? value)
            ? Encoding.UTF8.GetString((byte[])value!)
            : "none";

    private async Task<IBus> StartAsync(Target target, Action<IRabbitMqReceiveEndpointConfigurator> configure)
    {
        Uri address = new(await AddressOfAsync(target));
        _services = new ServiceCollection().AddMassTransit(registration =>
        {
            // MassTransit would otherwise report each bus to its makers.
            registration.DisableUsageTelemetry();
            registration.UsingRabbitMq((_, rabbit) =>
            {
                rabbit.Host(address);
                rabbit.ReceiveEndpoint(_queue, configure);
            });
        }).BuildServiceProvider();
        Assert.False(_services.GetRequiredService<IOptions<UsageTelemetryOptions>>().Value.Enabled);
        IBusControl bus = _services.GetRequiredService<IBusControl>();
        await bus.StartAsync(ProcessCluster.Deadline);
        return bus;
    }
}
