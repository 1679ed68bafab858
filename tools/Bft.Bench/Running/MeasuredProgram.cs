using System.Diagnostics;
using Bft.Cli;
using Bft.Cli.Processes;

namespace Bft.Bench.Running;

/// <summary>The `bft` that runs the measured witnesses and the gateway.</summary>
internal static class MeasuredProgram
{
    /// <summary>Looks for the symbol that a native program exports for debuggers. The rest of its name depends on the runtime.</summary>
    public static bool IsNative
    {
        get
        {
            using BinaryReader? file = Find() is { } path ? new(File.OpenRead(path)) : null;
            return file?.ReadBytes(64 * 1024).AsSpan().IndexOf("DotNetRuntime"u8) >= 0;
        }
    }

    public static ProcessStartInfo Start(params IEnumerable<string> arguments) =>
        Find() is { } path ? BftProgram.StartFile(path, arguments) : BenchProgram.Start(arguments);

    /// <summary>Returns null if `bft-bench` is installed alone.</summary>
    private static string? Find()
    {
        if (Environment.GetEnvironmentVariable(BenchLauncher.ProgramVariable) is { Length: > 0 } named)
        {
            return File.Exists(named) ? Path.GetFullPath(named) : throw new CommandException(
                ExitCode.Usage, $"{BenchLauncher.ProgramVariable} must be the path of a bft, but {named} is not a file.");
        }

        string beside = Path.Combine(AppContext.BaseDirectory, "bft");
        return File.Exists(beside) ? beside : null;
    }
}
