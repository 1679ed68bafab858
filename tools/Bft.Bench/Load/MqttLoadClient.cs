using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using MQTTnet.Formatter;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Bench.Load;

/// <summary>An MQTT 3.1.1 client that publishes with many messages in flight, which MQTTnet's own client does slowly.</summary>
internal sealed class MqttLoadClient(Payloads payloads) : IDisposable
{
    private const int Window = 4096;
    private const string Name = "mqtt";

    private readonly TcpClient _socket = new() { NoDelay = true };
    private readonly MqttPacketFormatterAdapter _formatter = new(MqttProtocolVersion.V311, new MqttBufferWriter(256, 4096));
    private readonly ArrayBufferWriter<byte> _output = new();
    private readonly byte[] _input = new byte[4 * Window];
    private int _filled;
    private long _sent;

    public static Protocol.Model.Topic Topic { get; } = new(Name);

    public long Sent => _sent;

    public long Acked { get; private set; }

    public async Task ConnectAsync(int port, bool subscribes, CancellationToken cancellationToken)
    {
        await _socket.ConnectAsync(IPAddress.Loopback, port, cancellationToken);
        Write(new MqttConnectPacket { ClientId = "", CleanSession = true });
        if (subscribes)
        {
            Write(new MqttSubscribePacket { PacketIdentifier = 1, TopicFilters = [new() { Topic = Name }] });
        }

        await FlushAsync(cancellationToken);
        await ExpectAsync(subscribes ? [0x20, 2, 0, 0, 0x90, 3, 0, 1, 0] : [0x20, 2, 0, 0], cancellationToken);
    }

    /// <summary>Fills the window with at most so many messages at QoS 1, and then reads the acknowledgements that have come.</summary>
    public async Task PublishAsync(int countMax, CancellationToken cancellationToken)
    {
        byte[] payload = new byte[payloads.Size];
        for (int i = 0; i < countMax && _sent - Acked < Window; i++, _sent++)
        {
            payloads.Write(_sent, payload);
            Write(new MqttPublishPacket { Topic = Name, PayloadSegment = payload, PacketIdentifier = IdOf(_sent), QualityOfServiceLevel = MqttQualityOfServiceLevel.AtLeastOnce });
        }

        await FlushAsync(cancellationToken);
        _filled += await _socket.GetStream().ReadAtLeastAsync(_input.AsMemory(_filled), 4 - _filled, cancellationToken: cancellationToken);
        int at = 0;
        for (; at + 4 <= _filled; at += 4, Acked++)
        {
            if (BinaryPrimitives.ReadInt32BigEndian(_input.AsSpan(at)) != (0x4002_0000 | IdOf(Acked)))
            {
                throw new LoadFailedException($"The gateway did not acknowledge message {Acked} in its turn.");
            }
        }

        _input.AsSpan(at.._filled).CopyTo(_input);
        _filled -= at;
    }

    /// <summary>Waits until a subscriber has exactly the message with this number.</summary>
    public Task ReceiveAsync(long number, CancellationToken cancellationToken)
    {
        byte[] payload = new byte[payloads.Size];
        payloads.Write(number, payload);
        return ExpectAsync(_formatter.Encode(new MqttPublishPacket { Topic = Name, PayloadSegment = payload }).ToArray(), cancellationToken);
    }

    /// <summary>Waits until a subscriber has so many messages with this payload.</summary>
    public async Task ReceiveAllAsync(byte[] payload, int count, CancellationToken cancellationToken)
    {
        byte[] packet = _formatter.Encode(new MqttPublishPacket { Topic = Name, PayloadSegment = payload }).ToArray();
        int each = Math.Clamp(Window * 16 / packet.Length, 1, count);
        byte[] packets = [.. Enumerable.Repeat(packet, each).SelectMany(bytes => bytes)];
        for (; count > 0; count -= each)
        {
            await ExpectAsync(count >= each ? packets : packets[..(count * packet.Length)], cancellationToken);
        }
    }

    public async Task DrainAsync(CancellationToken cancellationToken)
    {
        while (Acked < _sent)
        {
            await PublishAsync(0, cancellationToken);
        }
    }

    public void Dispose() => _socket.Dispose();

    private static ushort IdOf(long number) => (ushort)(1 + (number % ushort.MaxValue));

    private void Write(MqttPacket packet) => _output.Write(_formatter.Encode(packet).Join());

    private async Task FlushAsync(CancellationToken cancellationToken)
    {
        await _socket.GetStream().WriteAsync(_output.WrittenMemory, cancellationToken);
        _output.ResetWrittenCount();
    }

    private async Task ExpectAsync(byte[] expected, CancellationToken cancellationToken)
    {
        byte[] answer = new byte[expected.Length];
        await _socket.GetStream().ReadExactlyAsync(answer, cancellationToken);
        if (!answer.AsSpan().SequenceEqual(expected))
        {
            throw new LoadFailedException("The gateway sent an MQTT client something else than it expected.");
        }
    }
}
