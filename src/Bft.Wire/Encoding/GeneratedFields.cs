using System.Buffers.Binary;
using System.Text.Unicode;
using Bft.Crypto;
using Bft.Protocol.Model;
using Google.Protobuf;

namespace Bft.Wire.Encoding;

/// <summary>Turns values of the model into the fields of generated messages.</summary>
/// <remarks>
/// Status, info and listings are written by generated code, but read by <see cref="FieldReader"/>. A generated
/// parser would exceed the allocation bound of <see cref="FrameCodec"/> even for a valid list, and it accepts groups
/// and numbers that are too large for their field.
/// </remarks>
internal static class GeneratedFields
{
    public static ByteString ToField(this Digest value)
    {
        Span<byte> bytes = stackalloc byte[Digest.Length];
        value.CopyTo(bytes);
        return ByteString.CopyFrom(bytes);
    }

    public static ByteString ToField(this PublicKey value)
    {
        Span<byte> bytes = stackalloc byte[PublicKey.Length];
        value.CopyTo(bytes);
        return ByteString.CopyFrom(bytes);
    }

    /// <summary>As in statements: counter, then random bits, little-endian.</summary>
    public static ByteString ToField(this Incarnation value)
    {
        Span<byte> bytes = stackalloc byte[Incarnation.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, value.Counter);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], value.Random);
        return ByteString.CopyFrom(bytes);
    }

    /// <inheritdoc cref="FieldWriter.Text"/>
    public static string ToField(this string value)
    {
        Span<byte> bytes = stackalloc byte[FrameLimits.TextBytesMax];
        _ = Utf8.FromUtf16(value, bytes, out _, out int length);
        return System.Text.Encoding.UTF8.GetString(bytes[..length]);
    }
}
