using System.Runtime.InteropServices;
using NSec.Cryptography;

namespace Bft.Crypto;

/// <summary>The libsodium that NSec brings along, and the two calls of it that NSec does not offer.</summary>
/// <remarks>libsodium is used because it verifies strictly. OpenSSL accepts keys of small order, for example.</remarks>
internal static partial class Libsodium
{
    private const string Library = "libsodium";
    private const DllImportSearchPath SearchPaths = DllImportSearchPath.SafeDirectories | DllImportSearchPath.AssemblyDirectory;

    private static SignatureAlgorithm? _ed25519;

    /// <summary>NSec's Ed25519. The first use loads the library and checks its version.</summary>
    /// <exception cref="CryptoLibraryException">The library cannot be loaded, or is not NSec's own.</exception>
    public static SignatureAlgorithm Ed25519 => _ed25519 ??= Load();

    /// <summary>Whether this is the canonical encoding of a point of the prime-order subgroup, other than the neutral element.</summary>
    public static bool IsInPrimeOrderSubgroup(ReadOnlySpan<byte> point)
    {
        _ = Ed25519; // NSec initialises the library.

        // Old releases overlook a component of order 2 (CVE-2025-69277). Such a point times L is not the neutral element.
        Span<byte> product = stackalloc byte[PublicKey.Length];
        return IsValidPoint(point) != 0 && Multiply(product, Order, point) != 0;
    }

    /// <summary>L, the order of the base point, as a scalar.</summary>
    private static ReadOnlySpan<byte> Order =>
        [0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58, 0xd6, 0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde, 0x14, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x10];

    private static NSec.Cryptography.Ed25519 Load()
    {
        try
        {
            return SignatureAlgorithm.Ed25519;
        }
        catch (Exception error) when (error is PlatformNotSupportedException or InvalidOperationException or EntryPointNotFoundException)
        {
            throw new CryptoLibraryException(
                $"The libsodium library that comes with this program could not be loaded for {RuntimeInformation.RuntimeIdentifier}. "
                + "Install the program again with all of its files; a libsodium of the system cannot replace it. "
                + $"The cause was: {error.GetBaseException().Message.Split('\n')[0]}",
                error);
        }
    }

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_is_valid_point")]
    [DefaultDllImportSearchPaths(SearchPaths)]
    private static partial int IsValidPoint(ReadOnlySpan<byte> point);

    /// <summary>Returns 0 unless the product is the neutral element or the point is invalid.</summary>
    [LibraryImport(Library, EntryPoint = "crypto_scalarmult_ed25519_noclamp")]
    [DefaultDllImportSearchPaths(SearchPaths)]
    private static partial int Multiply(Span<byte> product, ReadOnlySpan<byte> scalar, ReadOnlySpan<byte> point);
}
