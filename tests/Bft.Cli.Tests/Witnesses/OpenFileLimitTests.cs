using System.Diagnostics;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Witnesses;

/// <summary>The ordinary runtime raises the limit by itself, and PackageTests checks the native program.</summary>
public sealed class OpenFileLimitTests
{
    [Fact]
    public async Task The_program_raises_its_soft_limit_to_the_hard_one()
    {
        using TestCluster cluster = new();
        ProcessStartInfo start = BftProcess.StartInfo(
            ["-c", """ulimit -Sn 512 && ulimit -Hn 1000 && exec "$BFT" dashboard --port 0"""],
            ("BFT", BftProcess.Program), ("BFT_CLUSTER", cluster.Yaml));
        start.FileName = "/bin/bash";

        using BftProcess program = BftProcess.Start(start);
        await program.SeenAsync("The dashboard is at");

        Assert.Matches("Max open files +1000 +1000 ", await File.ReadAllTextAsync($"/proc/{program.Id}/limits"));
    }
}
