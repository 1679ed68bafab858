using System.Text;
using RabbitMQ.Client;

namespace Bft.Compatibility.Tests;

/// <summary>Starts a gateway that also serves AMQP, and connects RabbitMQ's client to it.</summary>
internal static class AmqpGateway
{
    public static CreateChannelOptions WithConfirms { get; } =
        new(publisherConfirmationsEnabled: true, publisherConfirmationTrackingEnabled: true);

    /// <summary>Each key has a virtual host of its own, because gateways of one topic get each other's messages.</summary>
    public static Task<GatewayProcess> StartAsync(
        string program, ClusterFolder folder, string key, CancellationToken cancellationToken, params string[] more)
    {
        string[] options =
        [
            "--identity", $"clients/{key}/identity.key", "--topic", "status",
            "--amqp", "127.0.0.1:0", "--vhost", $"/=amqp-{key}", .. more,
        ];
        return GatewayProcess.StartAsync(program, folder, options, cancellationToken);
    }

    public static Task<IConnection> ConnectAsync(GatewayProcess gateway, CancellationToken cancellationToken)
    {
        ConnectionFactory factory = new()
        {
            HostName = "127.0.0.1",
            Port = gateway.AmqpPort,
            AutomaticRecoveryEnabled = false,
            ContinuationTimeout = ChildProcess.StepTimeout,
            HandshakeContinuationTimeout = ChildProcess.StepTimeout,
        };
        return factory.CreateConnectionAsync(cancellationToken);
    }

    /// <summary>Publishes a persistent message whose body is also its id and its header "text".</summary>
    public static ValueTask PublishAsync(
        this IChannel channel, string exchange, string key, string text, CancellationToken cancellationToken)
    {
        BasicProperties properties = new()
        {
            Persistent = true,
            MessageId = text,
            Priority = text == "urgent" ? (byte)5 : (byte)0,
            Headers = new Dictionary<string, object?> { ["text"] = text },
        };
        byte[] body = Encoding.UTF8.GetBytes(text);
        return channel.BasicPublishAsync(exchange, key, mandatory: false, properties, body, cancellationToken);
    }
}
