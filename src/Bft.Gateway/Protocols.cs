using Bft.Gateway.Amqp;

namespace Bft.Gateway;

/// <summary>The only place that names all protocols.</summary>
internal static class Protocols
{
    /// <summary>Returns them in the order in which they are loaded, and in which the log names their addresses.</summary>
    public static ProtocolEntry[] Of(GatewayOptions options) =>
    [
        ProtocolEntry.Of<HttpProtocol>("--http", options.Http),
        ProtocolEntry.Of<MqttProtocol>("--mqtt", options.Mqtt),
        ProtocolEntry.Of<AmqpProtocol>("--amqp", options.Amqp),
        .. options.OtherProtocols,
    ];
}
