using System.Buffers;
using MQTTnet.Adapter;
using MQTTnet.Exceptions;
using MQTTnet.Formatter;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Cuts one connection's bytes into packets, checks them strictly, and lets MQTTnet decode and encode them.</summary>
/// <remarks>One task may read while another encodes.</remarks>
internal sealed class PacketCodec(int packetBytesMax)
{
    /// <summary>Mosquitto marks a bridge of MQTT 3.1.1 by the highest bit of the level.</summary>
    private const byte BridgeLevel = 0x84;

    private MqttPacketFormatterAdapter _formatter = FormatterOf(MqttProtocolVersion.V311);
    private ulong _properties;

    /// <summary>Whether a CONNECT has shown that the client speaks MQTT.</summary>
    public bool HasVersion { get; private set; }

    public bool IsV5 => _formatter.ProtocolVersion == MqttProtocolVersion.V500;

    /// <summary>Whether the packet that was read last has a property.</summary>
    public bool Has(MqttPropertyId property) => (_properties & (1UL << (int)property)) != 0;

    /// <summary>The result is valid until the next call.</summary>
    public MqttPacketBuffer Encode(MqttPacket packet) => _formatter.Encode(packet);

    /// <summary>Takes one packet from the buffer, or returns null if it is not complete.</summary>
    /// <exception cref="MqttRefusal">The packet is invalid. A wrong type or length is refused before the rest arrives.</exception>
    public MqttPacket? TryRead(ref ReadOnlySequence<byte> buffer)
    {
        SequenceReader<byte> reader = new(buffer);
        if (!reader.TryRead(out byte head))
        {
            return null;
        }

        CheckHead(head);
        int length = 0;
        for (int shift = 0, digit = 0x80; digit >= 0x80; shift += 7)
        {
            Require(shift < 28, "The packet's length has more than four bytes.");
            if (!reader.TryRead(out byte next))
            {
                return null;
            }

            digit = next;
            length |= (digit & 0x7F) << shift;
        }

        int total = (int)reader.Consumed + length, max = HasVersion ? packetBytesMax : Limits.ConnectBytes;
        if (total > max)
        {
            throw new MqttRefusal(Reason.PacketTooLarge, $"The packet has {total} bytes, but the limit is {max}. --limit packet-bytes sets it.");
        }

        if (reader.Remaining < length)
        {
            return null;
        }

        byte[] body = buffer.Slice(reader.Position, length).ToArray();
        buffer = buffer.Slice(total);
        Check(head, body);
        try
        {
            return _formatter.Decode(new ReceivedMqttPacket(head, body, total));
        }
        catch (MqttProtocolViolationException error)
        {
            throw new MqttRefusal(Reason.MalformedPacket, error.Message);
        }
    }

    private static MqttPacketFormatterAdapter FormatterOf(MqttProtocolVersion version) => new(version, new MqttBufferWriter(256, 4096));

    private static void Require(bool isMet, string otherwise, Reason reason = Reason.MalformedPacket)
    {
        if (!isMet)
        {
            throw new MqttRefusal(reason, otherwise);
        }
    }

    private static void Text(ref ReadOnlySpan<byte> rest) =>
        Require(PropertyScan.IsText(PropertyScan.Field(ref rest)), "A string is not valid UTF-8, or contains U+0000.");

    private static void PacketId(ref ReadOnlySpan<byte> rest) =>
        Require(PropertyScan.Take(ref rest, 2).ContainsAnyExcept((byte)0), "A packet identifier must not be 0.", Reason.ProtocolError);

    private void CheckHead(byte head)
    {
        Require(HasVersion != (head == 0x10), "CONNECT must be the first packet, and must come only once.", Reason.ProtocolError);
        Require(
            head is 0x10 or 0x40 or 0x50 or 0x62 or 0x70 or 0x82 or 0xA2 or 0xC0 or 0xE0 or (>= 0x30 and <= 0x35) or (>= 0x3A and <= 0x3D),
            "A client must not send this packet type, or these flags.");
    }

    private void Check(byte head, ReadOnlySpan<byte> rest)
    {
        _properties = 0;
        switch ((MqttControlPacketType)(head >> 4))
        {
            case MqttControlPacketType.Connect:
                CheckConnect(ref rest);
                break;
            case MqttControlPacketType.Publish:
                Text(ref rest);
                if ((head & 6) != 0)
                {
                    PacketId(ref rest);
                }

                Properties(ref rest);
                Require(!Has(MqttPropertyId.SubscriptionIdentifier), "A client must not publish a subscription identifier.", Reason.ProtocolError);
                return;
            case MqttControlPacketType.Subscribe or MqttControlPacketType.Unsubscribe:
                PacketId(ref rest);
                Properties(ref rest);
                Require(!rest.IsEmpty, "The packet has no filter.", Reason.ProtocolError);
                while (!rest.IsEmpty)
                {
                    Text(ref rest);
                    int options = head == 0x82 ? PropertyScan.Take(ref rest, 1)[0] : 0;
                    Require((options & 3) != 3 && options < (IsV5 ? 0x30 : 3), "The subscription options are invalid.");
                }

                break;
            case MqttControlPacketType.PingReq:
                break;
            case MqttControlPacketType.Disconnect:
                ReasonAndProperties(ref rest);
                break;
            default:
                PacketId(ref rest);
                ReasonAndProperties(ref rest);
                break;
        }

        Require(rest.IsEmpty, "The packet has bytes after its end.");
    }

    private void CheckConnect(ref ReadOnlySpan<byte> rest)
    {
        ReadOnlySpan<byte> protocol = PropertyScan.Field(ref rest);
        bool isMqtt = protocol.SequenceEqual("MQTT"u8);
        Require(isMqtt || protocol.SequenceEqual("MQIsdp"u8), "The protocol name is not MQTT.");
        HasVersion = true;
        byte level = PropertyScan.Take(ref rest, 1)[0];
        level = level == BridgeLevel ? (byte)4 : level;
        Require(isMqtt && level is 4 or 5, "The gateway speaks MQTT 3.1.1 and 5.", Reason.UnsupportedVersion);
        _formatter = FormatterOf((MqttProtocolVersion)level);
        byte flags = PropertyScan.Take(ref rest, 3)[0];
        bool hasWill = (flags & 4) != 0, hasName = (flags & 0x80) != 0, hasPassword = (flags & 0x40) != 0;
        Require((flags & 1) == 0 && (hasWill ? (flags & 0x18) != 0x18 : (flags & 0x38) == 0) && (IsV5 || hasName || !hasPassword), "The connect flags are invalid.");
        Properties(ref rest);
        Require(IsV5 || (flags & 2) != 0 || rest is not [0, 0, ..], "A durable session needs a client identifier.", Reason.InvalidClientId);
        Text(ref rest);
        if (hasWill)
        {
            Properties(ref rest);
            Text(ref rest);
            PropertyScan.Field(ref rest);
        }

        if (hasName)
        {
            Text(ref rest);
        }

        if (hasPassword)
        {
            PropertyScan.Field(ref rest);
        }
    }

    private void Properties(ref ReadOnlySpan<byte> rest) => _properties |= IsV5 ? PropertyScan.Read(ref rest) : 0;

    private void ReasonAndProperties(ref ReadOnlySpan<byte> rest)
    {
        rest = IsV5 && !rest.IsEmpty ? rest[1..] : rest;
        if (!rest.IsEmpty)
        {
            Properties(ref rest);
        }
    }
}
