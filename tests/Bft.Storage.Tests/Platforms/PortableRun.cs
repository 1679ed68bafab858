using System.Diagnostics;

namespace Bft.Storage.Tests;

/// <summary>Runs test classes of this project again, in a process that uses the portable implementation.</summary>
/// <remarks>It leaves out long tests, and tests with the trait Platform=Linux, which check what only Linux offers.</remarks>
internal static class PortableRun
{
    public static async Task AssertPassesAsync(params Type[] classes)
    {
        string names = string.Join('|', classes.Select(type => $"FullyQualifiedName~{type.FullName}."));
        string filter = $"({names})&Platform!=Linux&Category!=Long";
        ProcessStartInfo start = new("dotnet", ["test", classes[0].Assembly.Location, "--nologo", "--filter", filter])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["BFT_PLATFORM"] = "portable", ["DOTNET_CLI_UI_LANGUAGE"] = "en" },
        };

        using Process run = Process.Start(start)!;
        string[] output = await Task.WhenAll(run.StandardOutput.ReadToEndAsync(), run.StandardError.ReadToEndAsync());
        await run.WaitForExitAsync();

        bool hasPassed = run.ExitCode == 0 && output[0].Contains("Passed!", StringComparison.Ordinal);
        Assert.True(hasPassed, $"With BFT_PLATFORM=portable:\n{string.Concat(output)}");
    }
}
