using System.Buffers;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

public sealed class PacketCodecTests
{
    private const string ConnectV4 = "100d00044d5154540402003c000163";
    private const string ConnectV5 = "100e00044d5154540502003c00000163";

    [Theory]
    [InlineData(ConnectV4, false)]
    [InlineData(ConnectV5, true)]
    public void A_packet_is_taken_only_when_its_last_byte_has_come(string hex, bool isV5)
    {
        byte[] bytes = Convert.FromHexString(hex);
        PacketCodec codec = new(1 << 20);
        for (int length = 0; length < bytes.Length; length++)
        {
            ReadOnlySequence<byte> part = new(bytes, 0, length);
            Assert.Null(codec.TryRead(ref part));
            Assert.Equal(length, part.Length);
        }

        ReadOnlySequence<byte> whole = new([.. bytes, 0xC0]);
        Assert.Equal("c", Assert.IsType<MqttConnectPacket>(codec.TryRead(ref whole)).ClientId);
        Assert.Equal((1, isV5), (whole.Length, codec.IsV5));
    }

    [Theory]
    [InlineData("c000", 0x82)] // a ping before CONNECT
    [InlineData("10818008", 0x95)] // a CONNECT above 128 KiB, by its length alone
    [InlineData("100d00044d5154580402003c000163", 0x81)] // another protocol
    [InlineData("100f00064d51497364700302003c000163", 0x84)] // MQTT 3.1
    [InlineData("100d00044d5154540403003c000163", 0x81)] // the reserved flag
    [InlineData("100c00044d5154540400003c0000", 0x85)] // a durable session without an identifier
    [InlineData(ConnectV4 + "10", 0x82)] // a second CONNECT
    [InlineData(ConnectV4 + "38", 0x81)] // DUP at QoS 0
    [InlineData(ConnectV4 + "8206000100016103", 0x81)] // QoS 3
    [InlineData(ConnectV4 + "8206000100016104", 0x81)] // No Local, which only MQTT 5 has
    [InlineData(ConnectV4 + "40020000", 0x82)] // the packet identifier 0
    [InlineData(ConnectV4 + "4003000100", 0x81)] // a reason code, which only MQTT 5 has
    [InlineData(ConnectV5 + "3006000161020b01", 0x82)] // a subscription identifier from a client
    public void An_invalid_packet_is_refused_with_its_reason(string hex, int reason) =>
        Assert.Equal(reason, (int)Assert.Throws<MqttRefusal>(() => ReadAll(hex)).Reason);

    [Fact]
    public void A_property_with_the_value_0_differs_from_an_absent_one()
    {
        const string Expiring = "3009000161050200000000";

        Assert.True(ReadAll(ConnectV5 + Expiring).Has(MqttPropertyId.MessageExpiryInterval));
        Assert.False(ReadAll(ConnectV5 + Expiring + "300400016100").Has(MqttPropertyId.MessageExpiryInterval));
    }

    [Fact]
    public void The_scan_of_properties_stops_at_their_end_and_lets_user_properties_repeat()
    {
        ReadOnlySpan<byte> rest = Convert.FromHexString("10" + "0101" + "26000161000162" + "26000161000163" + "ff");

        Assert.Equal((1UL << 0x01) | (1UL << 0x26), PropertyScan.Read(ref rest));
        Assert.Equal([0xFF], rest.ToArray());
    }

    [Theory]
    [InlineData("0401010101")] // repeated
    [InlineData("020102")] // a flag that is neither 0 nor 1
    [InlineData("03210000")] // a Receive Maximum of 0
    [InlineData("027f00")] // unknown
    [InlineData("04030001ff")] // not UTF-8
    [InlineData("0403000100")] // U+0000
    [InlineData("050101")] // shorter than its length
    [InlineData("8080808001")] // a length of five bytes
    public void Invalid_properties_are_refused(string hex) => Assert.Throws<MqttRefusal>(() =>
    {
        ReadOnlySpan<byte> rest = Convert.FromHexString(hex);
        PropertyScan.Read(ref rest);
    });

    private static PacketCodec ReadAll(string hex)
    {
        (PacketCodec codec, ReadOnlySequence<byte> buffer) = (new(1 << 20), new(Convert.FromHexString(hex)));
        while (!buffer.IsEmpty)
        {
            Assert.NotNull(codec.TryRead(ref buffer));
        }

        return codec;
    }
}
