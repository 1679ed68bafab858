using System.Net;
using System.Text;
using Bft.Amqp.Tests.Support;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>What tests do with the raw client, on its channel 1.</summary>
internal static class AmqpSteps
{
    /// <summary>Serves the first topic as the virtual host /.</summary>
    public static GatewayOptions WithAmqp(this GatewayOptions options, string? topic = null, bool isShared = false)
    {
        Topic served = topic is null ? options.Topics[0] : new(topic);
        return options with { Amqp = new(IPAddress.Loopback, 0), Topics = [served], VirtualHosts = [new("/", served, isShared)] };
    }

    /// <summary>Connects, and opens a channel with confirms.</summary>
    public static async Task<RawAmqp> OpenAmqpAsync(this LocalGateway gateway)
    {
        RawAmqp client = await RawAmqp.OpenAsync(gateway.AmqpPort);
        await client.CallAsync(1, new Command("channel.open"));
        await client.CallAsync(1, new Command("confirm.select"));
        return client;
    }

    /// <summary>Returns the number of messages in the queue.</summary>
    public static async Task<long> DeclareAsync(this RawAmqp client, string queue, params (string, object?)[] arguments) =>
        (await client.CallAsync(
            1, new Command("queue.declare", ("queue", queue), ("durable", true), ("arguments", new Table(arguments)))))
        .Arguments.Number("message-count");

    public static Task BindAsync(
        this RawAmqp client, string queue, string exchange, string key, params (string, object?)[] arguments) =>
        client.CallAsync(
            1, new Command("queue.bind", ("queue", queue), ("exchange", exchange), ("routing-key", key),
                ("arguments", new Table(arguments))));

    public static Command Publish(string exchange, string key, string body) =>
        new("basic.publish", ("exchange", exchange), ("routing-key", key)) { Body = Encoding.UTF8.GetBytes(body) };

    public static async Task ConfirmAsync(this RawAmqp client, Command publish)
    {
        await client.SendAsync(1, publish);
        await client.ExpectAsync(1, "basic.ack");
    }

    public static Task ConsumeAsync(this RawAmqp client, string queue, bool acks = false) =>
        client.CallAsync(1, new Command("basic.consume", ("queue", queue), ("no-ack", !acks)));

    public static Task<Command> NextAsync(this RawAmqp client) => client.ExpectAsync(1, "basic.deliver");

    public static string Text(this Command message) => Encoding.UTF8.GetString(message.Body);

    public static object? Header(this Command message, string name) => message.Properties.Nested("headers")[name];

    /// <summary>Returns the code with which the gateway closes the channel, or the connection for channel 0.</summary>
    public static async Task<long> CloseCodeAsync(this RawAmqp client, int channel) =>
        (await client.ExpectAsync(channel, channel == 0 ? "connection.close" : "channel.close")).Arguments.Number("reply-code");
}
