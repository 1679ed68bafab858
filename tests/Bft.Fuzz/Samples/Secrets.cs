using System.Security.Cryptography;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Hpke = Bft.Messaging.Hpke;

namespace Bft.Fuzz.Samples;

/// <summary>Encrypts as docs/design/wire.md says, but with fixed keys and a fixed nonce, so that the samples are always the same.</summary>
internal static class Secrets
{
    private static readonly byte[] Secret = SHA256.HashData("secret"u8);
    private static readonly byte[] PrivateKey = SHA256.HashData("reader"u8);

    public static byte[] Context { get; } = SealedMessage.ContextOf(World.Committee.Cluster, World.Stream.Signer.PublicKey, World.Stream.Header.Topic);

    public static IReadOnlyDictionary<ulong, byte[]> PrivateKeys { get; } =
        new Dictionary<ulong, byte[]> { [ContentKey.IdOf(Hpke.PublicKeyOf(PrivateKey))] = PrivateKey };

    /// <summary>The reader is the second of two recipients.</summary>
    public static byte[] Header { get; } =
        [.. HKDF.Expand(HashAlgorithmName.SHA256, Secret, 32, [.. "bft-seal-1 commitment"u8]), 2, .. WrapFor(SHA256.HashData("other"u8)), .. WrapFor(PrivateKey)];

    public static ContentKey Key { get; } = ContentKey.TryOpen(Header, Context, PrivateKeys, out _)!;

    /// <summary>A key, a content type, one header and a payload, before encryption.</summary>
    public static byte[] Content { get; } = [3, .. "key"u8, 10, .. "text/plain"u8, 1, 4, .. "name"u8, 5, .. "value"u8, .. "payload"u8];

    /// <summary>Returns the payload of a message without key or subject, whose only header marks it as encrypted.</summary>
    public static byte[] Seal(byte[] content)
    {
        byte[] nonce = new byte[24];
        byte[] associated = [.. Context, 0, 0, 0, 1, 8, .. "bft-seal"u8, 1, .. "1"u8];
        return [.. Header, .. nonce, .. ContentKey.Cipher.Encrypt(Key.Key, nonce, associated, content)];
    }

    public static Message Outer(byte[] payload) => new(payload) { Headers = [new MessageHeader("bft-seal", "1"u8.ToArray())] };

    private static byte[] WrapFor(byte[] privateKey)
    {
        byte[] recipient = Hpke.PublicKeyOf(privateKey);
        return [.. SHA256.HashData(recipient)[..8], .. Hpke.Seal(recipient, SHA256.HashData(recipient), Context, [], Secret)!];
    }
}
