using System.Buffers.Binary;
using System.Text.Unicode;

namespace Bft.Gateway;

/// <summary>Checks the properties of an MQTT 5 packet (section 2.2.2), and tells which are present.</summary>
/// <remarks>MQTTnet's decoder accepts repeated properties and invalid text, and gives 0 for an absent one.</remarks>
internal static class PropertyScan
{
    private const byte UserProperty = 0x26;

    public static bool IsText(ReadOnlySpan<byte> bytes) => Utf8.IsValid(bytes) && !bytes.Contains((byte)0);

    /// <summary>Moves past the properties, and returns one bit for each identifier among them.</summary>
    public static ulong Read(ref ReadOnlySpan<byte> rest)
    {
        ReadOnlySpan<byte> properties = Take(ref rest, Number(ref rest));
        ulong seen = 0;
        while (!properties.IsEmpty)
        {
            byte id = Take(ref properties, 1)[0];
            bool isValid = id switch
            {
                0x01 or 0x17 or 0x19 => Take(ref properties, 1)[0] <= 1,
                0x02 or 0x11 or 0x18 => Take(ref properties, 4).Length > 0,
                0x27 => Take(ref properties, 4).ContainsAnyExcept((byte)0),
                0x21 => Take(ref properties, 2).ContainsAnyExcept((byte)0),
                0x22 or 0x23 => Take(ref properties, 2).Length > 0,
                0x0B => Number(ref properties) > 0,
                0x09 or 0x16 => Field(ref properties).Length <= ushort.MaxValue,
                0x03 or 0x08 or 0x15 or 0x1C or 0x1F => IsText(Field(ref properties)),
                UserProperty => IsText(Field(ref properties)) && IsText(Field(ref properties)),
                _ => false,
            };
            if (!isValid || (id != UserProperty && (seen & (1UL << id)) != 0))
            {
                throw new MqttRefusal(Reason.MalformedPacket, $"The property {id} is unknown, repeated or has an invalid value.");
            }

            seen |= 1UL << id;
        }

        return seen;
    }

    public static ReadOnlySpan<byte> Field(ref ReadOnlySpan<byte> rest) => Take(ref rest, BinaryPrimitives.ReadUInt16BigEndian(Take(ref rest, 2)));

    public static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> rest, int length)
    {
        ReadOnlySpan<byte> taken = length <= rest.Length ? rest[..length] : throw new MqttRefusal(Reason.MalformedPacket, "The packet ends too early.");
        rest = rest[length..];
        return taken;
    }

    private static int Number(ref ReadOnlySpan<byte> rest)
    {
        for (int shift = 0, number = 0; shift < 28; shift += 7)
        {
            byte digit = Take(ref rest, 1)[0];
            number |= (digit & 0x7F) << shift;
            if (digit < 0x80)
            {
                return number;
            }
        }

        throw new MqttRefusal(Reason.MalformedPacket, "A variable-length number has more than four bytes.");
    }
}
