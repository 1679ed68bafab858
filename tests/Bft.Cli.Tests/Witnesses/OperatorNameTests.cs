using Bft.Cli.Tests.Support;
using Bft.Configuration;

namespace Bft.Cli.Tests.Witnesses;

public sealed class OperatorNameTests
{
    [Fact]
    public async Task A_witness_has_its_organisation_as_its_operator()
    {
        using TemporaryDirectory folder = new();
        string[] names = ["acme", "globex", "initech", "123"];
        foreach (string name in names)
        {
            BftResult witness = await BftProcess.RunAsync(
                "witness", "init", "--address", $"https://w{name}.example:7400", "--out", folder[name], "--organisation", name);
            Assert.True(witness.ExitCode == 0, witness.ToString());
        }

        BftResult made = await BftProcess.RunAsync(
            ["init", "--out", folder["cluster"], .. names.SelectMany(name => (string[])["--from", folder[$"{name}/witness.yaml"]])]);

        Assert.True(made.ExitCode == 0, made.ToString());
        Assert.Equal(names, ClusterFile.Load(folder["cluster/cluster.yaml"]).Witnesses.Select(witness => witness.Operator));
    }
}
