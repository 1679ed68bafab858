using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Deployment;

public sealed class SystemdUnitTests
{
    /// <summary>RestartPreventExitStatus covers only the main process, so a failed ExecStartPre is repeated for ever.</summary>
    [Fact]
    public void Wrong_settings_leave_the_unit_failed()
    {
        ILookup<string, string> unit = Repository.Text("deploy/bft-witness.service").Split('\n')
            .Select(line => line.Split('=', 2)).ToLookup(parts => parts[0], parts => parts[^1]);

        Assert.Empty(unit["ExecStartPre"]);
        Assert.Contains("30", Assert.Single(unit["RestartPreventExitStatus"]).Split(' '));
    }
}
