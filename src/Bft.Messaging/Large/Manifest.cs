using System.Buffers.Binary;
using System.Security.Cryptography;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>The last message of a large one: its length (u64), the length of a part (u32), and the SHA-256 of each part.</summary>
internal sealed record Manifest(long Length, int PartBytes, ReadOnlyMemory<byte> Hashes)
{
    public const int HeadBytes = 12;
    public const int PartBytesMax = 1 << 20;

    public int Parts => Hashes.Length / SHA256.HashSizeInBytes;

    /// <summary>Returns null if the bytes are no manifest.</summary>
    public static Manifest? TryParse(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length < HeadBytes || (bytes.Length - HeadBytes) % SHA256.HashSizeInBytes != 0)
        {
            return null;
        }

        Manifest read = new(BinaryPrimitives.ReadInt64LittleEndian(bytes.Span), BinaryPrimitives.ReadInt32LittleEndian(bytes.Span[8..]), bytes[HeadBytes..]);
        return read.PartBytes is > 0 and <= PartBytesMax && read.Length >= 0
            && read.Length <= (long)read.Parts * read.PartBytes && read.Length > (read.Parts - 1L) * read.PartBytes
            ? read
            : null;
    }

    /// <summary>Returns null unless the message is the manifest of a large message that is not encrypted.</summary>
    public static Manifest? In(in Message message) =>
        Envelope.Read(message, out Envelope envelope) is null && envelope is { Transfer: not null, Part: null, IsSealed: false }
            ? TryParse(message.Payload)
            : null;

    public int LengthOf(int part) => (int)Math.Min(PartBytes, Length - ((long)part * PartBytes));

    public byte[] Encode()
    {
        byte[] bytes = [.. new byte[HeadBytes], .. Hashes.Span];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Length);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(8), PartBytes);
        return bytes;
    }

    /// <summary>Tells whether a stream goes on with the whole message.</summary>
    public bool Matches(Stream content)
    {
        byte[] buffer = new byte[PartBytes];
        for (int part = 0; part < Parts; part++)
        {
            Span<byte> bytes = buffer.AsSpan(0, LengthOf(part));
            if (content.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) < bytes.Length
                || !Hashes.Span[(part * SHA256.HashSizeInBytes)..].StartsWith(SHA256.HashData(bytes)))
            {
                return false;
            }
        }

        return true;
    }
}
