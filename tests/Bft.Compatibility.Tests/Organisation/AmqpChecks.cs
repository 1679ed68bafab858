using System.Text;
using RabbitMQ.Client;
using RabbitMQ.Client.Exceptions;

namespace Bft.Compatibility.Tests;

/// <summary>A gateway has the exchanges, queues, bindings and messages of Generator/Organisation/AmqpData.cs.</summary>
internal sealed class AmqpChecks(IChannel channel, CancellationToken timeout)
{
    public static async Task AssertKeptAsync(GatewayProcess gateway, bool hasCrashed, CancellationToken cancellationToken)
    {
        await using IConnection connection = await AmqpGateway.ConnectAsync(gateway, cancellationToken);
        await using IChannel channel = await connection.CreateChannelAsync(AmqpGateway.WithConfirms, cancellationToken);
        AmqpChecks checks = new(channel, cancellationToken);

        await checks.AssertMessagesAreKeptAsync(hasCrashed);
        await checks.AssertBindingsRouteAsync();
        OperationInterruptedException missing = await Assert.ThrowsAsync<OperationInterruptedException>(
            () => channel.QueueDeclarePassiveAsync("deleted", cancellationToken));
        Assert.Equal(Constants.NotFound, missing.ShutdownReason!.ReplyCode);
    }

    private async Task AssertMessagesAreKeptAsync(bool hasCrashed)
    {
        // After a crash, the gateway cannot know which messages it had delivered.
        List<BasicGetResult> work = await TakeAllAsync("work", "urgent", "unacked", "ready");
        Assert.Equal([hasCrashed, true, hasCrashed], work.Select(message => message.Redelivered));

        // The second one had a day left to live when the release stopped.
        List<BasicGetResult> dead = await TakeAllAsync("dead", "rejected", "expiring");
        Assert.Equal(["rejected in work from 'shop' 1", "expired in waiting from '' 1"], dead.Select(DeathOf));
    }

    private async Task AssertBindingsRouteAsync()
    {
        await channel.PublishAsync("shop", "order.new", "bound", timeout);
        await channel.PublishAsync("shop", "unbound", "alternate", timeout);
        await channel.PublishAsync("amq.direct", "forward", "not matching", timeout);
        await channel.PublishAsync("amq.direct", "forward", "matching", timeout);

        await TakeAllAsync("other", "alternate", "matching");
        List<BasicGetResult> work = await TakeAllAsync("work", "bound");
        await channel.BasicRejectAsync(work[0].DeliveryTag, requeue: false, timeout);
        await TakeAllAsync("dead", "bound");
    }

    /// <summary>Checks that a queue gives exactly these messages, with their properties.</summary>
    private async Task<List<BasicGetResult>> TakeAllAsync(string queue, params string[] texts)
    {
        List<BasicGetResult> taken = [];
        foreach (string text in texts)
        {
            BasicGetResult? message;
            while ((message = await channel.BasicGetAsync(queue, autoAck: false, timeout)) is null)
            {
                await Task.Delay(20, timeout); // A dead letter may be on its way.
            }

            Assert.Equal(text, Encoding.UTF8.GetString(message.Body.Span));
            Assert.Equal(text, message.BasicProperties.MessageId);
            Assert.Equal(text, Text(message.BasicProperties.Headers!["text"]));
            taken.Add(message);
        }

        Assert.Equal(0U, await channel.MessageCountAsync(queue, timeout));
        return taken;
    }

    private static string DeathOf(BasicGetResult message)
    {
        List<object> deaths = (List<object>)message.BasicProperties.Headers!["x-death"]!;
        Dictionary<string, object?> death = (Dictionary<string, object?>)Assert.Single(deaths);
        return $"{Text(death["reason"])} in {Text(death["queue"])} from '{Text(death["exchange"])}' {death["count"]}";
    }

    private static string Text(object? value) => Encoding.UTF8.GetString((byte[])value!);
}
