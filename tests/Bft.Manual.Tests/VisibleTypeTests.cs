using System.ComponentModel;
using System.Reflection;

namespace Bft.Manual.Tests;

public sealed class VisibleTypeTests
{
    private const string NeededByUsers = """
        AppendOnlyPromise ApprovalTerms BftException ClusterId ClusterLimits Committee CommitteeChange CommitteeMember CommitteeReport
        CommitteeSize CommitteeSurvey CryptoLibraryException Cursor CursorPosition DecodeError DecodedMessage Digest
        DiskException Ed25519 Ed25519Signer Epoch Evidence EvidenceKind EvidenceVerifier ISigner Incarnation
        JournalDamageException KeyFile KeyFileException KeyPermissions Message MessageHeader OrderPosition ProposalFate ProvenMessage
        PublicKey Receipt ReceiptVerifier RefusalReason RejectReason RejectSentence SecretBytes Sequence Signature Slot
        StatusFrame StreamHeader StreamId StreamStatus Topic VerifiedCertificate VerifiedEvidence VerifiedOrder VerifiedReceipt Votes
        WitnessIndex WitnessSet WitnessState
        """;

    [Fact]
    public void IntelliSense_shows_only_those_types_of_the_engine_that_a_user_needs()
    {
        string[] engine = ["Bft.Crypto", "Bft.Protocol", "Bft.Storage", "Bft.Wire", "Bft.ServiceDefaults", "Bft.Node"];

        IEnumerable<string> visible = engine.SelectMany(name => Assembly.Load(name).GetExportedTypes())
            .Where(type => !type.IsNested && type.GetCustomAttribute<EditorBrowsableAttribute>(inherit: false)?.State != EditorBrowsableState.Never)
            .Select(type => type.Name);

        Assert.Equal(NeededByUsers.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries), visible.Order(StringComparer.Ordinal));
    }
}
