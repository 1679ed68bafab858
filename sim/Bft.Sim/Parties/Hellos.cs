using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>
/// Simulated calls need no session, so only forgers send a hello. Each witness has one fixed pin and nonce for them.
/// </summary>
internal static class Hellos
{
    public static Digest PinOf(int witness) => Sha256.Hash([1, (byte)witness]);

    public static Digest NonceOf(int witness) => Sha256.Hash([2, (byte)witness]);

    /// <summary>What a client must sign to open a session with a witness.</summary>
    public static HelloStatement StatementFor(ClusterId cluster, PublicKey client, int witness) =>
        new(cluster, client, new WitnessIndex(witness), PinOf(witness), NonceOf(witness));
}
