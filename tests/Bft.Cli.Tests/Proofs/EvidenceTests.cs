using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Proofs;

[Trait("Category", "CI")]
public sealed class EvidenceTests
{
    [Fact]
    public async Task No_evidence_is_zero_and_too_few_answers_are_not()
    {
        using TestCluster cluster = new();
        BftResult nobody = await cluster.RunAsync("evidence", "--timeout", "1s");
        await cluster.StartAsync(0, 1);
        BftResult two = await cluster.RunAsync("evidence", "--timeout", "30s");
        await cluster.StartAsync(2);
        BftResult three = await cluster.RunAsync("evidence", "--timeout", "30s");

        Assert.Equal((int)ExitCode.Unreachable, nobody.ExitCode);
        Assert.Equal((int)ExitCode.UnderQuorum, two.ExitCode);
        Assert.True(three.ExitCode == 0, three.ToString());
        Assert.Contains("0 proven faults; 3 of 4", three.Output, StringComparison.Ordinal);
    }
}
