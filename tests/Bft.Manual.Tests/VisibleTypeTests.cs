using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;

namespace Bft.Manual.Tests;

public sealed class VisibleTypeTests
{
    private const string NeededByUsers = """
        AppendOnlyPromise ApprovalTerms BatchRef BftException ClusterId ClusterLimits Committee CommitteeChange
        CommitteeMember CommitteeMessage CommitteeReport CommitteeSize CommitteeSurvey CryptoLibraryException Cursor
        CursorPosition DecodeError DecodedMessage Digest DiskException Ed25519 Ed25519Signer Epoch Evidence EvidenceKind
        EvidenceVerifier ISignatureScheme ISigner Incarnation JournalDamageException KeyFile KeyFileException KeyPermissions
        Message MessageHeader OrderPosition ProposalFate ProvenMessage PublicKey QuorumCertificate Receipt ReceiptChunk
        ReceiptVerifier RefusalReason RejectReason SecretBytes Sequence Signature SignedStatement Slot StatusFrame
        StreamHeader StreamId StreamStatus Topic VerifiedCertificate VerifiedEvidence VerifiedOrder VerifiedReceipt VoteKind
        Votes WitnessIndex WitnessSet WitnessState
        """;

    [Fact]
    public void Only_those_types_of_the_engine_are_public_that_a_user_needs()
    {
        string[] engine = ["Bft.Crypto", "Bft.Protocol", "Bft.Storage", "Bft.Wire", "Bft.ServiceDefaults", "Bft.Node"];

        IEnumerable<string> visible = engine.SelectMany(name => Assembly.Load(name).GetExportedTypes())
            .Where(type => !type.IsNested)
            .Select(type => type.Name);

        Assert.Equal(NeededByUsers.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries), visible.Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("bft")]
    [InlineData("Bft.Gateway")]
    [InlineData("Bft.Hosting")]
    [InlineData("Bft.Messaging")]
    [InlineData("Bft.Testing")]
    public void A_project_above_the_client_and_the_witness_cannot_pass_data_off_as_verified(string project) =>
        Assert.Empty(UncheckedCreationsIn(project));

    [Fact]
    public void The_creation_of_verified_data_would_be_seen()
    {
        Assert.Contains("VerifiedBatch", UncheckedCreationsIn("Bft.Client"));
        Assert.Contains("Restored", UncheckedCreationsIn("Bft.Node"));
    }

    /// <summary>The projects see each other's internal constructors, so the compiler does not guard these.</summary>
    private static List<string> UncheckedCreationsIn(string project)
    {
        using PEReader file = new(File.OpenRead(Assembly.Load(project).Location));
        MetadataReader metadata = file.GetMetadataReader();
        List<string> types = [];
        foreach (MemberReference member in metadata.MemberReferences.Select(metadata.GetMemberReference))
        {
            if (member.Parent.Kind != HandleKind.TypeReference)
            {
                continue;
            }

            string type = metadata.GetString(metadata.GetTypeReference((TypeReferenceHandle)member.Parent).Name);
            bool isVerified = type.StartsWith("Verified", StringComparison.Ordinal) || type == "CertifiedRange";
            if (type == "Restored" || (isVerified && metadata.GetString(member.Name) == ".ctor"))
            {
                types.Add(type);
            }
        }

        return types;
    }
}
