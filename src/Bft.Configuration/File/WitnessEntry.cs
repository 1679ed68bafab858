using System.Text;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Configuration;

/// <summary>One entry under <c>witnesses</c> in cluster.yaml.</summary>
/// <param name="Index">The witness's position in the list, which is part of what it signs.</param>
/// <param name="Address">The address that it listens on, as https://host:port.</param>
/// <param name="Key">The Ed25519 key that it signs with.</param>
/// <param name="Pin">The SHA-256 of its TLS certificate's public key. The names in the certificate are ignored.</param>
public sealed record WitnessEntry(WitnessIndex Index, Uri Address, PublicKey Key, Digest Pin)
{
    /// <summary>The longest path of a Unix socket that Linux accepts, in bytes.</summary>
    public const int SocketBytesMax = 107;

    /// <summary>The path of its Unix socket, or null. Parties that cannot open it use <see cref="Address"/>.</summary>
    public string? Socket { get; init; }

    /// <summary>A second accepted pin while the TLS key is being replaced, or null.</summary>
    public Digest? NextPin { get; init; }

    /// <summary>Who runs the witness according to this file, or null. No signature covers it.</summary>
    public string? Operator { get; init; }

    /// <summary>Whether a TLS key with this pin is the witness's.</summary>
    public bool Accepts(Digest pin) => pin == Pin || pin == NextPin;

    /// <summary>Returns a sentence that says why the path cannot be a Unix socket, or null if it can.</summary>
    public static string? WhyNoSocket(string path)
    {
        ArgumentNullException.ThrowIfNull(path);
        return Encoding.UTF8.GetByteCount(path) is > SocketBytesMax and int bytes ? $"the path of a Unix socket has at most {SocketBytesMax} bytes, but this one has {bytes}"
            : Protocol.Model.Topic.WhyIllegal(path) is not null ? "a path is not empty and has no control characters"
            : !IsCanonical(path) ? $"'{path}' is not an absolute path to a file. Write one without '.', '..' and '//', such as /run/bft/w0.sock"
            : null;
    }

    /// <summary>Applies Linux's rules on every system, because the path is on the witness's host.</summary>
    private static bool IsCanonical(string path) =>
        path[0] == '/' && path[1..].Split('/').All(part => part is not ("" or "." or ".."));
}
