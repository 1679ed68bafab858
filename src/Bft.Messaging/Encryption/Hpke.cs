using System.Security.Cryptography;
using System.Text;
using NSec.Cryptography;

namespace Bft.Messaging;

/// <summary>Single-shot HPKE in base mode (RFC 9180), with X25519, HKDF-SHA256 and ChaCha20-Poly1305.</summary>
internal static class Hpke
{
    public const int KeyBytes = 32;

    /// <summary>The encapsulated key and the tag.</summary>
    public const int Overhead = KeyBytes + 16;

    private static readonly byte[] KemSuite = [.. "KEM"u8, 0x00, 0x20];
    private static readonly byte[] Suite = [.. "HPKE"u8, 0x00, 0x20, 0x00, 0x01, 0x00, 0x03];

    private static X25519 Curve => KeyAgreementAlgorithm.X25519;

    public static byte[] PublicKeyOf(ReadOnlySpan<byte> privateKey)
    {
        using Key key = Key.Import(Curve, privateKey, KeyBlobFormat.RawPrivateKey);
        return key.PublicKey.Export(KeyBlobFormat.RawPublicKey);
    }

    /// <summary>Returns the encapsulated key followed by the ciphertext, or null if the recipient's key is invalid.</summary>
    /// <remarks>The ephemeral key must be 32 fresh random bytes.</remarks>
    public static byte[]? Seal(byte[] recipient, byte[] ephemeral, byte[] info, ReadOnlySpan<byte> associated, ReadOnlySpan<byte> plain)
    {
        byte[] encapsulated = PublicKeyOf(ephemeral);
        using Key? key = KeyOf(ephemeral, recipient, [.. encapsulated, .. recipient], info, out byte[] nonce);
        return key is null ? null : [.. encapsulated, .. AeadAlgorithm.ChaCha20Poly1305.Encrypt(key, nonce, associated, plain)];
    }

    /// <summary>Returns null if the bytes do not open.</summary>
    public static byte[]? Open(byte[] privateKey, byte[] info, ReadOnlySpan<byte> associated, ReadOnlySpan<byte> sealedBytes)
    {
        ReadOnlySpan<byte> encapsulated = sealedBytes[..KeyBytes];
        using Key? key = KeyOf(privateKey, encapsulated, [.. encapsulated, .. PublicKeyOf(privateKey)], info, out byte[] nonce);
        return key is null ? null : AeadAlgorithm.ChaCha20Poly1305.Decrypt(key, nonce, associated, sealedBytes[KeyBytes..]);
    }

    /// <summary>Sections 4.1 and 5.1 of the RFC. Returns null if the shared secret is all zeros.</summary>
    private static Key? KeyOf(byte[] own, ReadOnlySpan<byte> other, byte[] kemContext, byte[] info, out byte[] nonce)
    {
        nonce = [];
        using Key ownKey = Key.Import(Curve, own, KeyBlobFormat.RawPrivateKey);
        using SharedSecret? agreed = PublicKey.TryImport(Curve, other, KeyBlobFormat.RawPublicKey, out PublicKey? otherKey)
            ? Curve.Agree(ownKey, otherKey!, new SharedSecretCreationParameters { ExportPolicy = KeyExportPolicies.AllowPlaintextExport })
            : null;
        if (agreed is null)
        {
            return null;
        }

        byte[] shared = Expand(KemSuite, Extract(KemSuite, [], "eae_prk", agreed.Export(SharedSecretBlobFormat.RawSharedSecret)), "shared_secret", kemContext, KeyBytes);
        byte[] context = [0, .. Extract(Suite, [], "psk_id_hash", []), .. Extract(Suite, [], "info_hash", info)];
        byte[] secret = Extract(Suite, shared, "secret", []);
        nonce = Expand(Suite, secret, "base_nonce", context, 12);
        return Key.Import(AeadAlgorithm.ChaCha20Poly1305, Expand(Suite, secret, "key", context, KeyBytes), KeyBlobFormat.RawSymmetricKey);
    }

    private static byte[] Extract(byte[] suite, byte[] salt, string label, byte[] material) =>
        HKDF.Extract(HashAlgorithmName.SHA256, [.. "HPKE-v1"u8, .. suite, .. Encoding.ASCII.GetBytes(label), .. material], salt);

    private static byte[] Expand(byte[] suite, byte[] key, string label, byte[] info, byte length) =>
        HKDF.Expand(HashAlgorithmName.SHA256, key, length, [0, length, .. "HPKE-v1"u8, .. suite, .. Encoding.ASCII.GetBytes(label), .. info]);
}
