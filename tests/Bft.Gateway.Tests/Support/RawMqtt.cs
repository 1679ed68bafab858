using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Text;
using MQTTnet.Adapter;
using MQTTnet.Formatter;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

/// <summary>A gateway on loopback, in this process or in another.</summary>
internal interface IMqttServer
{
    int MqttPort { get; }
}

/// <summary>An MQTT client that sends only what a test tells it to.</summary>
internal sealed class RawMqtt(bool isV5) : IDisposable
{
    private readonly TcpClient _socket = new() { NoDelay = true };
    private readonly MqttPacketFormatterAdapter _formatter =
        new(isV5 ? MqttProtocolVersion.V500 : MqttProtocolVersion.V311, new MqttBufferWriter(256, 4096));
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(TestRun.Size(3, 15)));
    private BufferedStream _input = null!;
    private Task _readable = Task.CompletedTask;

    public MqttConnAckPacket Answer { get; private set; } = null!;

    public static async Task<RawMqtt> ConnectAsync(
        IMqttServer gateway, string id, bool isDurable = false, Action<MqttConnectPacket>? change = null, bool isV5 = true)
    {
        RawMqtt client = new(isV5);
        await client._socket.ConnectAsync(IPAddress.Loopback, gateway.MqttPort);
        client._input = new BufferedStream(client._socket.GetStream());
        MqttConnectPacket connect = new() { ClientId = id, CleanSession = !isDurable, SessionExpiryInterval = isDurable ? 3600u : 0, RequestProblemInformation = true };
        change?.Invoke(connect);
        await client.SendAsync(connect);
        client.Answer = await client.ReadAsync<MqttConnAckPacket>();
        return client;
    }

    public static string TextOf(MqttPublishPacket packet) => Encoding.UTF8.GetString(packet.Payload.ToArray());

    public static MqttPublishPacket Publish(string name, string text, int id = 1, int qos = 1) => new()
    {
        Topic = name,
        PayloadSegment = Encoding.UTF8.GetBytes(text),
        PacketIdentifier = (ushort)id,
        QualityOfServiceLevel = (MqttQualityOfServiceLevel)qos,
    };

    public Task SendAsync(MqttPacket packet) => SendAsync(_formatter.Encode(packet).ToArray());

    public Task SendAsync(IEnumerable<MqttPacket> packets) =>
        SendAsync(packets.SelectMany(one => _formatter.Encode(one).ToArray()).ToArray());

    public async Task SendAsync(byte[] bytes) => await _socket.GetStream().WriteAsync(bytes, _deadline.Token);

    public Task AckAsync(MqttPublishPacket message) => SendAsync(new MqttPubAckPacket { PacketIdentifier = message.PacketIdentifier });

    public async Task<MqttSubscribeReasonCode> SubscribeAsync(string filter)
    {
        await SendAsync(new MqttSubscribePacket { PacketIdentifier = 1, TopicFilters = [new() { Topic = filter, QualityOfServiceLevel = MqttQualityOfServiceLevel.AtLeastOnce }] });
        return (await ReadAsync<MqttSubAckPacket>()).ReasonCodes.Single();
    }

    public async Task<MqttPubAckReasonCode> PublishAsync(MqttPublishPacket message)
    {
        await SendAsync(message);
        return (await ReadAsync<MqttPubAckPacket>()).ReasonCode;
    }

    /// <summary>Completes when the socket has more input, and takes none of it.</summary>
    public Task WhenReadableAsync() =>
        _readable = _readable.IsCompleted ? _socket.Client.ReceiveAsync(Memory<byte>.Empty, _deadline.Token).AsTask() : _readable;

    public void EndOutput() => _socket.Client.Shutdown(SocketShutdown.Send);

    /// <summary>Closes as the kernel does for a process that dies with unread input.</summary>
    public void Reset()
    {
        _socket.Client.Close(0);
        Dispose();
    }

    /// <summary>Discards the input until the server closes the connection.</summary>
    public async Task WhenClosedAsync() =>
        Assert.True(await Record.ExceptionAsync(() => _input.CopyToAsync(Stream.Null, _deadline.Token)) is null or IOException);

    public async Task<T> ReadAsync<T>() => Assert.IsType<T>(await ReadAnyAsync());

    public async Task<MqttPacket> ReadAnyAsync()
    {
        byte[] one = new byte[1];
        await _input.ReadExactlyAsync(one, _deadline.Token);
        (byte head, int length) = (one[0], 0);
        for (int shift = 0; shift == 0 || one[0] >= 0x80; shift += 7)
        {
            await _input.ReadExactlyAsync(one, _deadline.Token);
            length |= (one[0] & 0x7F) << shift;
        }

        byte[] body = new byte[length];
        await _input.ReadExactlyAsync(body, _deadline.Token);
        return _formatter.Decode(new ReceivedMqttPacket(head, body, length + 2));
    }

    public void Dispose()
    {
        _socket.Dispose();
        _input?.Dispose();
        _deadline.Dispose();
    }
}
