using System.Security.Cryptography;
using System.Text;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using PublicKey = Bft.Crypto.PublicKey;

namespace Bft.Messaging;

/// <summary>Encrypts a message's key, content type, application headers and payload. docs/design/wire.md has the format.</summary>
/// <remarks>
/// The cluster, sender, topic, subject and envelope are authenticated, so that nobody can sign another's ciphertext as
/// their own. The position is not, because it changes when a batch moves to a new stream.
/// </remarks>
internal static class SealedMessage
{
    private const int NonceBytes = 24;
    private const int TagBytes = 16;

    public static byte[] ContextOf(ClusterId cluster, PublicKey sender, Topic topic) =>
        Encoding.UTF8.GetBytes($"bft-seal-1\n{cluster}\n{sender}\n{topic.Name}");

    /// <summary>A message with a key gets one outer key for its sender, which keeps it in order in a consumer group.</summary>
    public static ReadOnlyMemory<byte> OuterKeyOf(byte[] context) => SHA256.HashData(context).AsMemory(0, 8);

    public static Message Seal(Envelope envelope, in Message message, ContentKey key, byte[] context)
    {
        if (message.Headers is { Count: > FormatLimits.HeaderCountMax } || message.Headers?.Any(header => Envelope.IsReserved(header.Name)) == true)
        {
            throw new ArgumentException($"A message can have at most {FormatLimits.HeaderCountMax} headers, and none that is reserved.", nameof(message));
        }

        Message outer = (envelope with { IsSealed = true }).Wrap(new Message
        {
            Subject = message.Subject,
            Key = message.Key.IsEmpty ? default : OuterKeyOf(context),
        });
        ArraySegment<byte> plain = Encode(message, withPayload: true);
        byte[] payload = new byte[key.Header.Length + NonceBytes + plain.Count + TagBytes];
        key.Header.CopyTo(payload, 0);
        Span<byte> nonce = payload.AsSpan(key.Header.Length, NonceBytes);
        RandomNumberGenerator.Fill(nonce);
        ContentKey.Cipher.Encrypt(key.Key, nonce, AssociatedData(outer, context), plain, payload.AsSpan(key.Header.Length + NonceBytes));
        return outer with { Payload = payload };
    }

    /// <summary>Returns the message without its envelope, or null if it does not open.</summary>
    public static Message? TryOpen(in Message outer, ContentKey key, byte[] context)
    {
        ReadOnlySpan<byte> rest = outer.Payload.Span[key.Header.Length..];
        return rest.Length >= NonceBytes + TagBytes
            && ContentKey.Cipher.Decrypt(key.Key, rest[..NonceBytes], AssociatedData(outer, context), rest[NonceBytes..]) is { } plain
            && TryDecode(plain) is { } inner
            ? inner with { Subject = outer.Subject }
            : null;
    }

    private static byte[] AssociatedData(in Message outer, byte[] context) =>
        [.. context, 0, .. Encode(outer with { ContentType = outer.Subject }, withPayload: false)];

    private static ArraySegment<byte> Encode(in Message message, bool withPayload)
    {
        using MemoryStream bytes = new((withPayload ? message.Payload.Length : 0) + 128);
        using BinaryWriter writer = new(bytes);
        Write(message.Key.Span);
        Write(Encoding.UTF8.GetBytes(message.ContentType));
        writer.Write((byte)(message.Headers?.Count ?? 0));
        foreach (MessageHeader header in message.Headers ?? [])
        {
            Write(Encoding.UTF8.GetBytes(header.Name));
            Write(header.Value.Span);
        }

        writer.Write(withPayload ? message.Payload.Span : default);
        return new ArraySegment<byte>(bytes.GetBuffer(), 0, (int)bytes.Length);

        void Write(ReadOnlySpan<byte> field)
        {
            writer.Write7BitEncodedInt(field.Length);
            writer.Write(field);
        }
    }

    private static Message? TryDecode(byte[] plain)
    {
        using BinaryReader reader = new(new MemoryStream(plain));
        try
        {
            (ReadOnlyMemory<byte> key, string contentType) = (Read(), Encoding.UTF8.GetString(Read().Span));
            MessageHeader[] headers = new MessageHeader[reader.ReadByte()];
            for (int i = 0; i < headers.Length; i++)
            {
                headers[i] = new MessageHeader(Encoding.UTF8.GetString(Read().Span), Read());
            }

            // No witness can check the content, so the reader applies the rules that Seal applies.
            return headers.Length > FormatLimits.HeaderCountMax || Array.Exists(headers, header => Envelope.IsReserved(header.Name))
                ? null
                : new Message(plain.AsMemory((int)reader.BaseStream.Position)) { Key = key, ContentType = contentType, Headers = headers };
        }
        catch (Exception error) when (error is IOException or FormatException or ArgumentOutOfRangeException)
        {
            return null;
        }

        ReadOnlyMemory<byte> Read()
        {
            int length = reader.Read7BitEncodedInt();
            ReadOnlyMemory<byte> field = plain.AsMemory((int)reader.BaseStream.Position, length);
            reader.BaseStream.Position += length;
            return field;
        }
    }
}
