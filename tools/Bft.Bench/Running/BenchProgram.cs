using System.Diagnostics;
using System.Reflection;
using Bft.Cli.Processes;

namespace Bft.Bench.Running;

/// <summary>Starts `bft-bench` again. It contains `bft init` and `bft node`, so it needs no other program.</summary>
internal static class BenchProgram
{
    public static ProcessStartInfo Start(params IEnumerable<string> arguments)
    {
        // A test that calls the workloads is another program, which has this one beside it.
        Assembly own = typeof(BenchProgram).Assembly;
        return Assembly.GetEntryAssembly() == own
            ? BftProgram.Start(own, arguments)
            : BftProgram.StartFile(Path.Combine(AppContext.BaseDirectory, own.GetName().Name!), arguments);
    }
}
