using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Client.Tests.Subscribing;

public sealed class ExportAuditTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W1_a_link_with_a_wrong_digest_names_its_publisher_and_leaves_the_export_valid(bool isFalse)
    {
        using TestCluster cluster = new();
        TestStream older = cluster.Stream(incarnation: 1);
        older.AppendMany(2);
        Digest named = isFalse ? Sha256.Hash("wrong"u8) : older[0].Digest;
        Ancestor link = Ancestor.Link(older.Header.Incarnation, Sequence.Zero, named);
        VerifiedBatch[] batches = [older[0], cluster.Stream(incarnation: 2).Batch(0, link, "linked"), older[1]];

        ExportAudit audit = new();
        foreach ((int number, VerifiedBatch batch) in batches.Index())
        {
            Assert.True(audit.OnBatch(batch.Reference.Slot, (ulong)number, offset: 0));
            audit.OnVerified(batch.Statement.Statement, Epoch.Zero, offset: 0);
        }

        audit.Close();
        Assert.Empty(audit.Problems);
        Assert.Equal(isFalse ? [older.Header.Publisher] : [], audit.FalseLinks.Select(one => one.Target.Publisher));
    }
}
