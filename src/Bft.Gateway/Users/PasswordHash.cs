using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;

namespace Bft.Gateway;

/// <summary>A salted PBKDF2-SHA256 hash, written as pbkdf2-sha256:ITERATIONS:SALT:HASH.</summary>
internal sealed record PasswordHash(int Iterations, byte[] Salt, byte[] Hash)
{
    public const int UsualIterations = 600_000; // OWASP's Password Storage Cheat Sheet
    public const int IterationsMin = 10_000;
    public const int IterationsMax = 10_000_000;

    private const string Scheme = "pbkdf2-sha256";
    private const int SaltBytes = 16;
    private const int HashBytes = 32;

    /// <summary>Takes as long to check as a real hash, and matches no password.</summary>
    public static PasswordHash Decoy { get; } = new(UsualIterations, new byte[SaltBytes], new byte[HashBytes]);

    public static PasswordHash Of(ReadOnlySpan<byte> password, int iterations = UsualIterations)
    {
        byte[] salt = RandomNumberGenerator.GetBytes(SaltBytes);
        return new PasswordHash(iterations, salt, Derive(password, salt, iterations));
    }

    public static PasswordHash? Parse(string text) =>
        text.Split(':') is [Scheme, var count, var salt, var hash]
        && int.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out int iterations) && iterations is >= IterationsMin and <= IterationsMax
        && Base64Url.IsValid(salt, out int saltBytes) && saltBytes >= SaltBytes && Base64Url.IsValid(hash, out int hashBytes) && hashBytes == HashBytes
            ? new PasswordHash(iterations, Base64Url.DecodeFromChars(salt), Base64Url.DecodeFromChars(hash))
            : null;

    public bool Matches(ReadOnlySpan<byte> password) => CryptographicOperations.FixedTimeEquals(Hash, Derive(password, Salt, Iterations));

    public override string ToString() =>
        FormattableString.Invariant($"{Scheme}:{Iterations}:{Base64Url.EncodeToString(Salt)}:{Base64Url.EncodeToString(Hash)}");

    private static byte[] Derive(ReadOnlySpan<byte> password, byte[] salt, int iterations) =>
        Rfc2898DeriveBytes.Pbkdf2(password, salt, iterations, HashAlgorithmName.SHA256, HashBytes);
}
