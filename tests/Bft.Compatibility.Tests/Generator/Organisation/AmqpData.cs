using RabbitMQ.Client;
using Arguments = System.Collections.Generic.Dictionary<string, object?>;

namespace Bft.Compatibility.Tests;

/// <summary>Declares an exchange of each type, and leaves messages whose texts name their states.</summary>
internal static class AmqpData
{
    /// <summary>The channel stays open, so that one message is unacknowledged when the gateway ends.</summary>
    public static async Task WriteAsync(IConnection connection, CancellationToken cancellationToken)
    {
        IChannel channel = await connection.CreateChannelAsync(AmqpGateway.WithConfirms, cancellationToken);
        await DeclareAsync(channel);
        List<ulong> tags = [];
        foreach (string text in new[] { "unacked", "acked", "rejected" })
        {
            await channel.PublishAsync("shop", "order.new", text, cancellationToken);
            tags.Add((await channel.BasicGetAsync("work", autoAck: false))!.DeliveryTag);
        }

        await channel.BasicAckAsync(tags[1], multiple: false);
        await channel.BasicRejectAsync(tags[2], requeue: false);
        await channel.PublishAsync("shop", "order.new", "ready", cancellationToken);
        await channel.PublishAsync("shop", "order.new", "urgent", cancellationToken);
        await channel.PublishAsync("", "waiting", "expiring", cancellationToken);
        await channel.PublishAsync("", "other", "purged", cancellationToken);
        await channel.QueuePurgeAsync("other");
        while (await channel.MessageCountAsync("dead") == 0)
        {
            await Task.Delay(100, cancellationToken);
        }
    }

    private static async Task DeclareAsync(IChannel channel)
    {
        await ExchangeAsync("unrouted", ExchangeType.Fanout, []);
        await ExchangeAsync("shop", ExchangeType.Topic, new() { ["alternate-exchange"] = "unrouted" });
        await ExchangeAsync("failures", ExchangeType.Direct, []);
        await ExchangeAsync("by-header", ExchangeType.Headers, []);
        await QueueAsync("work", new() { ["x-dead-letter-exchange"] = "failures", ["x-max-priority"] = 5 });
        await QueueAsync("waiting", new()
        {
            ["x-message-ttl"] = 86_400_000,
            ["x-dead-letter-exchange"] = "",
            ["x-dead-letter-routing-key"] = "dead",
        });
        await QueueAsync("dead", []);
        await QueueAsync("other", []);
        await QueueAsync("deleted", []);
        await channel.QueueBindAsync("work", "shop", "order.*");
        await channel.QueueBindAsync("work", "shop", "unbound");
        await channel.QueueBindAsync("dead", "failures", "order.new");
        await channel.QueueBindAsync("other", "unrouted", "");
        await channel.QueueBindAsync("other", "by-header", "", new Arguments { ["x-match"] = "all", ["text"] = "matching" });
        await channel.ExchangeBindAsync("by-header", "amq.direct", "forward");
        await channel.QueueUnbindAsync("work", "shop", "unbound");
        await channel.QueueDeleteAsync("deleted");

        Task ExchangeAsync(string name, string type, Arguments arguments) =>
            channel.ExchangeDeclareAsync(name, type, durable: true, autoDelete: false, arguments);

        Task QueueAsync(string name, Arguments arguments) =>
            channel.QueueDeclareAsync(name, durable: true, exclusive: false, autoDelete: false, arguments);
    }
}
