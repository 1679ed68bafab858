using System.Security.Cryptography;

namespace Bft.Crypto;

/// <summary>SHA-256 (FIPS 180-4) over one input or the concatenation of a few. No call allocates, save the first on each thread.</summary>
internal static class Sha256
{
    private const int ShortBytes = 256; // tree nodes and ack leaves

    // A reused hash saves a fifth of a short call. It is no shared state: each call leaves it reset.
    [ThreadStatic]
    private static IncrementalHash? _hash;

    public static Digest Hash(ReadOnlySpan<byte> data) => Finish(Begin(data));

    /// <summary>The digest of <paramref name="first"/> ‖ <paramref name="second"/>.</summary>
    public static Digest Hash(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        IncrementalHash hash = Begin(first);
        hash.AppendData(second);
        return Finish(hash);
    }

    /// <summary>The digest of <paramref name="prefix"/> ‖ <paramref name="data"/>.</summary>
    public static Digest Hash(byte prefix, ReadOnlySpan<byte> data) => Hash(prefix, data, []);

    /// <summary>The digest of <paramref name="prefix"/> ‖ <paramref name="first"/> ‖ <paramref name="second"/>.</summary>
    public static Digest Hash(byte prefix, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        int length = 1 + first.Length + second.Length;
        if (length <= ShortBytes)
        {
            // A third of a short hash is the call per piece: copied together they cost one.
            Span<byte> all = stackalloc byte[ShortBytes];
            all[0] = prefix;
            first.CopyTo(all[1..]);
            second.CopyTo(all[(1 + first.Length)..]);
            return Hash(all[..length]);
        }

        IncrementalHash hash = Begin([prefix]);
        hash.AppendData(first);
        hash.AppendData(second);
        return Finish(hash);
    }

    private static IncrementalHash Begin(ReadOnlySpan<byte> data)
    {
        IncrementalHash hash = _hash ??= IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(data);
        return hash;
    }

    private static Digest Finish(IncrementalHash hash)
    {
        Span<byte> digest = stackalloc byte[Digest.Length];
        hash.GetHashAndReset(digest);
        return new Digest(digest);
    }
}
