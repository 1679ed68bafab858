using System.Security.Cryptography;
using NSec.Cryptography;

namespace Bft.Messaging;

/// <summary>The key that encrypts one sender's messages in one topic for a while, with the header that lets recipients get it.</summary>
/// <remarks>
/// Poly1305 does not commit to its key, so a dishonest sender could make one certified ciphertext open differently for
/// two readers. The header therefore holds a commitment to the key, which every reader checks.
/// </remarks>
internal sealed class ContentKey
{
    public const int RecipientsMax = 255;

    private const int CommitmentBytes = 32;
    private const int KeyIdBytes = 8;
    private const int WrapBytes = KeyIdBytes + Hpke.Overhead + Hpke.KeyBytes;

    private ContentKey(byte[] secret, byte[] header) =>
        (Key, Header) = (Key.Import(Cipher, Derive(secret, "bft-seal-1 key"u8), KeyBlobFormat.RawSymmetricKey), header);

    public static AeadAlgorithm Cipher => AeadAlgorithm.XChaCha20Poly1305;

    /// <summary>It may be in use on any thread, so its memory is freed by its finalizer.</summary>
    public Key Key { get; }

    /// <summary>The commitment, the number of recipients, and the wrapped secret for each.</summary>
    public byte[] Header { get; }

    public static ulong IdOf(ReadOnlySpan<byte> publicKey) => BitConverter.ToUInt64(SHA256.HashData(publicKey));

    /// <param name="recipients">Their X25519 public keys, each of which <see cref="IsUsable"/>.</param>
    /// <param name="context">The cluster, sender and topic.</param>
    public static ContentKey Create(IReadOnlyList<byte[]> recipients, byte[] context)
    {
        byte[] secret = RandomNumberGenerator.GetBytes(Hpke.KeyBytes);
        return new ContentKey(secret, [
            .. CommitmentOf(secret),
            (byte)recipients.Count,
            .. recipients.SelectMany(recipient => BitConverter.GetBytes(IdOf(recipient))
                .Concat(Hpke.Seal(recipient, RandomNumberGenerator.GetBytes(Hpke.KeyBytes), context, [], secret)!))]);
    }

    public static bool IsUsable(byte[] publicKey) =>
        publicKey.Length == Hpke.KeyBytes && Hpke.Seal(publicKey, RandomNumberGenerator.GetBytes(Hpke.KeyBytes), [], [], []) is not null;

    /// <summary>Returns the header at the start of a payload, or nothing if the payload is too short for it.</summary>
    public static ReadOnlySpan<byte> HeaderIn(ReadOnlySpan<byte> payload) =>
        payload.Length > CommitmentBytes && CommitmentBytes + 1 + (payload[CommitmentBytes] * WrapBytes) is var length && length <= payload.Length
            ? payload[..length]
            : default;

    /// <summary>Returns the ids of the keys for which a header has wraps.</summary>
    public static ulong[] RecipientsIn(ReadOnlySpan<byte> header)
    {
        List<ulong> ids = [];
        for (int start = CommitmentBytes + 1; start < header.Length; start += WrapBytes)
        {
            ids.Add(BitConverter.ToUInt64(header[start..]));
        }

        return [.. ids];
    }

    /// <summary>Tries the first wrap for which the client has a private key.</summary>
    public static ContentKey? TryOpen(ReadOnlySpan<byte> header, byte[] context, IReadOnlyDictionary<ulong, byte[]> privateKeys, out bool isRecipient)
    {
        isRecipient = false;
        for (ReadOnlySpan<byte> wraps = header[(CommitmentBytes + 1)..]; !wraps.IsEmpty; wraps = wraps[WrapBytes..])
        {
            if (privateKeys.TryGetValue(BitConverter.ToUInt64(wraps), out byte[]? privateKey))
            {
                isRecipient = true;
                return Hpke.Open(privateKey, context, [], wraps[KeyIdBytes..WrapBytes]) is { } secret && header.StartsWith(CommitmentOf(secret))
                    ? new ContentKey(secret, header.ToArray())
                    : null;
            }
        }

        return null;
    }

    private static byte[] CommitmentOf(byte[] secret) => Derive(secret, "bft-seal-1 commitment"u8);

    private static byte[] Derive(byte[] secret, ReadOnlySpan<byte> purpose) => HKDF.Expand(HashAlgorithmName.SHA256, secret, 32, purpose.ToArray());
}
