using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using MQTTnet.Formatter;
using MQTTnet.Packets;

namespace Bft.Gateway;

/// <summary>A delivery as it was when it was taken. It is written without the lock, while a takeover may change the delivery.</summary>
internal readonly record struct Sending(
    Entry Entry, int Qos, ushort PacketId = 0, bool IsRetained = false, bool IsRepeat =
        false, List<uint>? SubscriptionIds = null);

/// <summary>Writes one connection's answers and messages. It takes messages only as fast as the client reads them.</summary>
internal sealed class PacketWriter(
    Broker broker, MessageMap messages, Monitoring monitoring, PacketCodec codec, PipeWriter output, Action onDrained)
{
    private const int BytesPerFlush = 64 * 1024;

    private readonly ConcurrentQueue<MqttPacket> _answers = new(); // bound: HasRoom, and the publishes in flight
    private readonly List<Sending> _messages = []; // bound: BytesPerFlush
    private readonly Signal _signal = new();
    private volatile bool _isCompleted;
    private volatile bool _isOver;

    /// <summary>The largest packet that the client takes.</summary>
    public long PacketBytesMax { get; set; } = long.MaxValue;

    public bool HasRoom => _isOver || _answers.Count < Limits.InFlight;

    public void Wake() => _signal.Set();

    public void Send(MqttPacket answer)
    {
        if (!_isOver)
        {
            _answers.Enqueue(answer);
            _signal.Set();
        }
    }

    /// <summary>Ends the loop after the answers that wait.</summary>
    public void Complete()
    {
        _isCompleted = true;
        _signal.Set();
    }

    public async Task RunAsync(Attachment client, CancellationToken cancellationToken)
    {
        try
        {
            await WriteAsync(client, cancellationToken);
        }
        finally
        {
            _isOver = true;
            onDrained();
        }
    }

    private async Task WriteAsync(Attachment client, CancellationToken cancellationToken)
    {
        for (bool isLast = false; !isLast;)
        {
            await _signal.WaitAsync(cancellationToken);
            isLast = _isCompleted;
            broker.Take(client, _messages, BytesPerFlush);

            // Answers go first, because a SUBACK was queued before its messages could be taken. A DISCONNECT goes last.
            while (_answers.TryPeek(out MqttPacket? answer) && !(answer is MqttDisconnectPacket && _messages.Count > 0)
                && _answers.TryDequeue(out _))
            {
                if (!TryWrite(answer) && !TryWrite(WithoutText(answer)) && answer is not MqttDisconnectPacket)
                {
                    throw new MqttRefusal(Reason.PacketTooLarge, "An answer exceeds the client's maximum packet size.");
                }
            }

            foreach (Sending message in _messages)
            {
                Write(client, message);
                _signal.Set();
            }

            _messages.Clear();
            isLast |= (await output.FlushAsync(cancellationToken)).IsCompleted;
            onDrained();
        }
    }

    private static MqttPacket WithoutText(MqttPacket answer) => answer switch
    {
        MqttPubAckPacket ack => new MqttPubAckPacket { PacketIdentifier = ack.PacketIdentifier, ReasonCode = ack.ReasonCode },
        MqttPubRecPacket ack => new MqttPubRecPacket { PacketIdentifier = ack.PacketIdentifier, ReasonCode = ack.ReasonCode },
        MqttDisconnectPacket end => new MqttDisconnectPacket { ReasonCode = end.ReasonCode },
        _ => answer,
    };

    private void Write(Attachment client, Sending message)
    {
        if (TryWrite(messages.ToPacket(message, codec.IsV5)) || TryWrite(messages.ToPacket(message, codec.IsV5, mayNamePublisher: false)))
        {
            monitoring.OnDelivered();
            return;
        }

        broker.OnOversized(client, message);
    }

    private bool TryWrite(MqttPacket packet)
    {
        MqttPacketBuffer bytes = codec.Encode(packet);
        if (bytes.Length <= PacketBytesMax)
        {
            output.Write(bytes.Packet);
            output.Write(bytes.Payload.FirstSpan);
        }

        return bytes.Length <= PacketBytesMax;
    }
}
