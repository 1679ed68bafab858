using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>
/// X1: the signatures with which members confirm that an admin may make the purges of one change. Unlike the admin's
/// right, they can still be verified when cluster.yaml has changed.
/// </summary>
internal sealed record PurgeConsent(Epoch Epoch, IReadOnlyList<(WitnessIndex Witness, Signature Signature)> Signatures)
{
    public static int LengthFor(CommitteeSize size) => sizeof(uint) + sizeof(ushort) + (size.Quorum * (1 + Signature.Length));

    /// <summary>Returns what a member signs. Records that need no consent are left out.</summary>
    public static byte[] Statement(
        Committee committee, PublicKey admin, string organisation, IEnumerable<DirectoryRecord> records) =>
        DirectoryCodec.Build(writer =>
        {
            writer.Write(StatementTag.Purge);
            writer.Digest(committee.Cluster.Digest);
            writer.Write(committee.Epoch.Value);
            writer.Key(admin);
            writer.Name(organisation);
            writer.List([.. records.Where(record => record.Entry.NeedsConsent)], writer.Record);
        });

    /// <summary>Tells whether a signature is a member's consent to a statement.</summary>
    public static bool IsGiven(
        Committee committee, byte[] statement, WitnessIndex witness, Signature signature, ISignatureScheme scheme) =>
        committee.Set.Contains(witness) && scheme.Verify(committee.KeyOf(witness), statement, signature);

    public static PurgeConsent Read(ref StatementReader reader) => new(
        new Epoch(reader.U32()),
        DirectoryCodec.ReadList(
            ref reader, CommitteeSize.Max, static (ref StatementReader from) => (from.Witness(), from.Signature())));

    public void Write(BinaryWriter writer)
    {
        writer.Write(Epoch.Value);
        writer.List(Signatures, one =>
        {
            writer.Write((byte)one.Witness.Value);
            writer.Signature(one.Signature);
        });
    }
}
