using System.Diagnostics;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;

namespace Bft.Bench.Tests.Commands;

/// <summary>Runs bft-bench as bft starts it, but in a pooled process. <see cref="LaunchTests"/> covers that start.</summary>
internal static class BenchProgram
{
    public static async Task<BftResult> RunAsync(params string[] arguments)
    {
        ProcessStartInfo start = BftProcess.StartInfo([BenchLauncher.StartedByBft, .. arguments]);
        start.FileName = Path.Combine(AppContext.BaseDirectory, "bft-bench");
        using BftProcess process = new(PooledProcess.Start(start));
        process.Input.Close();
        return await process.EndAsync();
    }
}
