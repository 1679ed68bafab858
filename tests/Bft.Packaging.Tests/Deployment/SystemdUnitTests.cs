using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Deployment;

public sealed class SystemdUnitTests
{
    /// <summary>RestartPreventExitStatus covers only the main process, so a failed ExecStartPre is repeated for ever.</summary>
    [Theory]
    [InlineData("bft-witness", "30")]
    [InlineData("bft-orderer", "1")]
    public void Wrong_settings_leave_the_unit_failed(string name, string exitCode)
    {
        ILookup<string, string> unit = Read(name);

        Assert.Empty(unit["ExecStartPre"]);
        Assert.Contains(exitCode, Assert.Single(unit["RestartPreventExitStatus"]).Split(' '));
    }

    [Fact]
    public void The_orderer_keeps_its_votes_in_a_folder_of_its_own()
    {
        ILookup<string, string> unit = Read("bft-orderer");
        string folder = Assert.Single(unit["StateDirectory"]);

        Assert.EndsWith($" --data /var/lib/{folder}", Assert.Single(unit["ExecStart"]), StringComparison.Ordinal);
        Assert.DoesNotContain(folder, Read("bft-witness")["StateDirectory"]);
    }

    [Fact]
    public void The_witness_starts_the_orderer_on_a_host_that_has_its_key()
    {
        ILookup<string, string> orderer = Read("bft-orderer");
        string key = Assert.Single(orderer["ConditionPathExists"]);

        Assert.Contains("bft-orderer.service", Read("bft-witness")["Wants"]);
        Assert.Contains($" --identity {key} ", Assert.Single(orderer["ExecStart"]), StringComparison.Ordinal);
    }

    private static ILookup<string, string> Read(string name) => Repository.Text($"deploy/{name}.service").Split('\n')
        .Select(line => line.Split('=', 2)).ToLookup(parts => parts[0], parts => parts[^1]);
}
