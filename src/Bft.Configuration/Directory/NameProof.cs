using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>D4: the signature with which a key agrees to a name.</summary>
internal static class NameProof
{
    public static byte[] Statement(ClusterId cluster, string name) => DirectoryCodec.Build(writer =>
    {
        writer.Write(StatementTag.Name);
        writer.Digest(cluster.Digest);
        writer.Name(name);
    });

    /// <summary>Returns the key that an entry names, with its proof, or null if it names none.</summary>
    public static (PublicKey Key, Signature Proof)? Of(DirectoryEntry entry) => entry switch
    {
        DirectoryClient client => (client.Key, client.Proof),
        RetiredKey retired => (retired.Key, retired.Proof),
        _ => null,
    };

    public static bool Holds(DirectoryEntry entry, ClusterId cluster, ISignatureScheme scheme) =>
#if PLANTED
        Planted.Is("directory-key-without-proof") ||
#endif
        Of(entry) is not var (key, proof)
        || scheme.Verify(key, Statement(cluster, entry.Name), proof) || scheme.Verify(key, Statement(default, entry.Name), proof);
}
