using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>The keys that forgers may sign with. None of them belongs to a correct party.</summary>
/// <param name="Committee">The cluster's witnesses.</param>
/// <param name="Quorum">The size of a quorum.</param>
/// <param name="Held">The keys of the Byzantine witnesses and clients. There is at least one client's.</param>
/// <param name="Outsider">A key that the cluster does not know.</param>
/// <param name="Members">The public keys of all parties.</param>
internal sealed record ForgersKeys(
    Committee Committee, int Quorum, IReadOnlyList<ISigner> Held, ISigner Outsider, IReadOnlyList<PublicKey> Members)
{
    /// <summary>The indexes of the witnesses whose keys are held.</summary>
    public int[] Witnesses { get; } =
        [.. Held.Select(signer => Committee.IndexOf(signer.PublicKey)?.Value).OfType<int>()];

    public ISigner? SignerOf(PublicKey key) => Held.FirstOrDefault(signer => signer.PublicKey == key);
}
