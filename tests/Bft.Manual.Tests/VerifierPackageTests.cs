using System.Diagnostics;
using Bft.Cli.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Manual.Tests;

/// <summary>Runs the tests of src/js, which is written from the manual alone, against today's program.</summary>
public sealed class VerifierPackageTests
{
    [ProgramFact("node", "npm", "chromium", "firefox-esr", "python3")]
    public async Task The_verifier_for_JavaScript_passes_its_tests_and_agrees_with_the_program()
    {
        string tests = TestRun.Size("npm test", "npm test && npm run test:long");
        string vectors = Path.Combine(Repository.Root, "..", "shared", "vectors");
        ProcessStartInfo start = new("bash", ["-c", $"exec 2>&1; npm ci --ignore-scripts --no-audit --no-fund && {tests}"])
        {
            WorkingDirectory = Path.Combine(Repository.Root, "src", "js"),
            RedirectStandardOutput = true,
            Environment =
            {
                ["BFT"] = BftProcess.Program,
                ["BFT_VERDICTS"] = Path.Combine(Repository.Root, "tests/Bft.Fuzz/bin/Release/net11.0/Bft.Fuzz"),
                ["BFT_VECTORS"] = Directory.Exists(vectors) ? vectors : null,
            },
        };
        using Process npm = Process.Start(start)!;
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(TestRun.Size(30, 90)));
        await using CancellationTokenRegistration kill = deadline.Token.Register(() => npm.Kill(entireProcessTree: true));

        string output = await npm.StandardOutput.ReadToEndAsync();
        await npm.WaitForExitAsync();

        Assert.True(npm.ExitCode == 0, output);
    }
}
