using Bft.Crypto;

namespace Bft.Protocol.Model;

/// <summary>Identifies a cluster: the SHA-256 hash of its name, nonce, witness keys and limits.</summary>
/// <remarks>Every signature covers the id, so a signature from one cluster is never valid in another.</remarks>
public readonly record struct ClusterId(Digest Digest)
{
    public override int GetHashCode() => Digest.GetHashCode();

    public override string ToString() => Digest.ToString();
}
