using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;

namespace Bft.Node.Tests.Hosting;

public sealed class NodeFailureTests
{
    private static readonly DiskException Disk = new("data", "fdatasync", 28);

    /// <summary>What supervisors and scripts tell apart.</summary>
    public static TheoryData<Exception, int> Causes => new()
    {
        { new NodeFailure(NodeExitCode.DataInUse, "in use"), 37 },
        { new ClusterFileException("cluster.yaml", 1, "wrong"), 30 },
        { new KeyFileException("witness.key", "open to others"), 31 },
        { new JournalMismatchException("1.journal", "another's."), 33 },
        { new JournalDamageException("1.journal", 7, "other bytes."), 34 },
        { Disk, 35 },
        { new JournalPoisonedException(Disk), 35 },
        { new CryptoLibraryException("missing"), 36 },
        { new InvalidOperationException("odd"), 70 },
    };

    [Theory]
    [MemberData(nameof(Causes))]
    public void Each_cause_has_its_exit_code_and_says_what_happened(Exception cause, int code)
    {
        NodeFailure failure = NodeFailure.Of(cause);

        Assert.Equal(code, failure.ExitCode);
        Assert.Contains(cause.Message, failure.Message, StringComparison.Ordinal);
    }
}
