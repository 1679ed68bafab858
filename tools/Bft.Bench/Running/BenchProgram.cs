using System.Diagnostics;
using Bft.Cli.Processes;

namespace Bft.Bench.Running;

/// <summary>Starts `bft-bench` again. It contains `bft init` and `bft node`, so it needs no other program.</summary>
internal static class BenchProgram
{
    public static ProcessStartInfo Start(params IEnumerable<string> arguments) =>
        BftProgram.Start(typeof(BenchProgram).Assembly, arguments);
}
