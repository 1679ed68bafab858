using System.Text;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

/// <summary>Opens a connection: the login, the agreement on limits, and the virtual host.</summary>
/// <remarks>Its methods throw <see cref="AmqpException"/> to refuse the client.</remarks>
internal sealed class Handshake(
    FrameInput input, Outbox outbox, VirtualHosts hosts, Access access, DirectoryWatch directory, TopicWriter writer, TimeProvider time)
{
    private const ushort ChannelsMax = 2047;
    private const ushort UsualHeartbeatSeconds = 60;
    private static readonly TimeSpan RestoreWait = TimeSpan.FromSeconds(10);

    private static readonly FieldTable ServerProperties = FieldTable.Of(
        ("capabilities", FieldValue.Of(FieldTable.Of(
            ((string[])[
                "publisher_confirms", "exchange_exchange_bindings", "basic.nack", "consumer_cancel_notify", "connection.blocked",
                "consumer_priorities", "authentication_failure_close", "per_consumer_qos", "direct_reply_to",
                ImportedPolicy.Capability,
            ]).Select(name => (name, FieldValue.Of(true)))))),
        ("platform", FieldValue.Of(".NET")),
        ("product", FieldValue.Of("Bft")),
        ("version", FieldValue.Of(typeof(Handshake).Assembly.GetName().Version!.ToString(3))));

    private FieldTable _client;

    /// <summary>The method that is being handled, for the error that may end it.</summary>
    public Method Current { get; private set; }

    public User User { get; private set; } = User.Anonymous;

    /// <summary>The name with which the client has logged in, as a <see cref="WireText"/>.</summary>
    public string Login { get; private set; } = "";

    public ushort Channels { get; private set; }

    public TimeSpan Heartbeat { get; private set; }

    /// <summary>Celery's library takes a broker that is not named RabbitMQ to apply a prefetch to running consumers.</summary>
    public bool UpdatesPrefetch => _client["product"]?.Text is "py-amqp" or "rabbitmq-c-python";

    public bool Has(string capability) => _client["capabilities"]?.Table?[capability]?.Flag == true;

    public async Task LogInAsync(CancellationToken cancellationToken)
    {
        outbox.Send(0, Outbox.Begin(Method.ConnectionStart).U8(0).U8(9)
            .LongBytes(ServerProperties.Bytes.Span).LongBytes("PLAIN AMQPLAIN"u8).LongBytes("en_US"u8));
        FieldReader start = await ExpectAsync(Method.ConnectionStartOk);
        (_client, string mechanism) = (new FieldTable(start.Table().Bytes), start.ShortText());
        (string? name, byte[]? password) = CredentialsOf(mechanism, start.LongBytes());
        Login = name ?? "";
        User = await access.AuthenticateAsync(
            name is null ? null : WireText.ToUnicode(name), password, cancellationToken)
            ?? throw new AmqpException(ReplyCode.AccessRefused, "Login was refused, because the name or the password is wrong");
    }

    public async Task TuneAsync()
    {
        outbox.Send(0, Outbox.Begin(Method.ConnectionTune).U16(ChannelsMax).U32(Frame.BytesMax).U16(UsualHeartbeatSeconds));
        FieldReader tune = await ExpectAsync(Method.ConnectionTuneOk);
        (ushort channels, uint frameBytes, ushort heartbeat) = (tune.U16(), tune.U32(), tune.U16());
        if (channels > ChannelsMax || frameBytes is > Frame.BytesMax or (> 0 and < Frame.BytesMin))
        {
            throw new AmqpException(
                ReplyCode.NotAllowed,
                $"channel_max must be at most {ChannelsMax}, and frame_max from {Frame.BytesMin} to {Frame.BytesMax}");
        }

        (Channels, Heartbeat) = (channels == 0 ? ChannelsMax : channels, TimeSpan.FromSeconds(heartbeat));
        input.FrameBytesMax = outbox.FrameBytesMax = frameBytes == 0 ? Frame.BytesMax : (int)frameBytes;
    }

    public async Task<HostFeed> OpenAsync(CancellationToken cancellationToken)
    {
        string name = (await ExpectAsync(Method.ConnectionOpen)).ShortText();
        HostFeed feed = hosts.All.FirstOrDefault(host => WireText.FromUnicode(host.Options.Name) == name)
            ?? throw new AmqpException(
                ReplyCode.NotAllowed, $"vhost {name} not found. The gateway serves those that --vhost names");
        Topic topic = feed.Topic;
        await hosts.Restored.WaitAsync(RestoreWait, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!hosts.Restored.IsCompleted)
        {
            throw new AmqpException(ReplyCode.ConnectionForced, "the gateway has not restored its queues yet. Try again later");
        }

        await directory.TryLearnAsync(() => !(User.MayPublish(topic) || User.MayRead(topic)) || MayUse(), cancellationToken);
        return MayUse()
            ? feed
            : throw new AmqpException(
                ReplyCode.AccessRefused, $"the user or the gateway's key may not use the topic of vhost '{name}'");

        bool MayUse() =>
            (User.MayPublish(topic) && writer.MayPublish(topic)) || (User.MayRead(topic) && feed.MayRead);
    }

    private static (string? Name, byte[]? Password) CredentialsOf(string mechanism, ReadOnlyMemory<byte> response)
    {
        if (mechanism == "PLAIN")
        {
            return WireText.Of(response.Span).Split('\0') is [_, var name, var password]
                ? (name, WireText.ToBytes(password))
                : default;
        }

        FieldTable fields = mechanism == "AMQPLAIN"
            ? new FieldReader(new FieldWriter().LongBytes(response.Span).Written).Table()
            : throw new AmqpException(ReplyCode.CommandInvalid, $"unknown authentication mechanism '{mechanism}'");
        return (fields["LOGIN"]?.Text, fields["PASSWORD"]?.Text is { } text ? Encoding.Latin1.GetBytes(text) : null);
    }

    private async Task<FieldReader> ExpectAsync(Method expected)
    {
        Frame frame;
        do
        {
            frame = await input.ReadAsync();
        }
        while (frame.Type == FrameType.Heartbeat);

        FieldReader reader = new(frame.Payload);
        Current = frame is { Type: FrameType.Method, Channel: 0 } ? (Method)reader.U32() : Method.None;
        if (Current == Method.ConnectionClose)
        {
            outbox.Send(0, Method.ConnectionCloseOk);
            throw new EndOfStreamException();
        }

        return Current == expected
            ? reader
            : throw new AmqpException(ReplyCode.CommandInvalid, $"the gateway expected {expected}");
    }
}
