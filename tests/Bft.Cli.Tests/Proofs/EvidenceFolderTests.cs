using Bft.Cli.Clusters;
using Bft.Crypto;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Cli.Tests.Proofs;

public sealed class EvidenceFolderTests
{
    [Fact]
    public void Evidence_is_saved_once_and_a_failure_to_save_it_is_explained()
    {
        using TestCluster cluster = new();
        using Support.TemporaryDirectory folder = new();
        TestStream stream = cluster.Stream();
        Ancestor root = Ancestor.Previous(stream.Append().Digest);
        PublisherEquivocation evidence = new(
            SignedStatement.From(stream.Batch(1, root, "left").Statement), SignedStatement.From(stream.Batch(1, root, "right").Statement));
        Assert.True(new EvidenceVerifier(cluster.Committee, Ed25519.Instance).TryVerify(evidence, out VerifiedEvidence? verified, out _));
        EvidenceFolder nested = new(folder["a/b"]);
        EvidenceFolder blocked = new(folder.Write("file", "x"u8));

        nested.Save(verified);
        string path = nested.Save(verified);

        Assert.Equal([path], Directory.GetFiles(nested.Path));
        Assert.Equal(evidence.Encode(), File.ReadAllBytes(path));
        Assert.Equal(ExitCode.Machine, Assert.Throws<CommandException>(() => blocked.Save(verified)).Code);
        Assert.Contains("is a file, not a directory", blocked.SaveAndDescribe(verified), StringComparison.Ordinal);
    }
}
