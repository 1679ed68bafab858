using System.CommandLine;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Bft.Cli.Processes;

/// <summary>`bft bench` and `bft plan`. Both hand their whole command line to the program `bft-bench`.</summary>
/// <remarks>
/// The benchmarks contain clients of other systems and a hostile witness, which do not belong in the program that
/// holds a witness's key.
/// </remarks>
internal sealed partial class BenchLauncher(string name, string description) : Command(name, description)
{
    public const string BenchDescription = "Measure throughput and latency on this machine.";
    public const string PlanDescription = "Predict a cluster's throughput, latency, traffic and disk use.";

    /// <summary>As the first argument, tells `bft-bench` that the user typed `bft`, so that its hints say so too.</summary>
    public const string StartedByBft = "--started-by-bft";

    /// <summary>The variable that names the `bft` whose witnesses and gateway the benchmarks measure.</summary>
    public const string ProgramVariable = "BFT_BENCH_PROGRAM";

    private const string NotInstalled = "This command needs the program bft-bench, which is not installed. "
        + "Install it with `dotnet tool install --global Bft.Bench --source DIR`, where DIR holds the packages "
        + "that `./bft pack` wrote. In a source checkout, `./bft bench` and `./bft plan` build it.";

    /// <summary>It returns only if the program cannot be started.</summary>
    public static Task<ExitCode> StartAsync(Session session, string[] args)
    {
        string program = Folders().Select(folder => Path.Combine(folder, "bft-bench")).FirstOrDefault(File.Exists)
            ?? throw new CommandException(ExitCode.Machine, NotInstalled);
        session.Interrupted.ThrowIfCancellationRequested();
        if (!RuntimeFeature.IsDynamicCodeSupported && Environment.ProcessPath is { } native)
        {
            NativeEnvironment.Set(ProgramVariable, native, overwrite: false);
        }

        throw new CommandException(ExitCode.Machine, $"Could not start {program}: {ReplaceProcess(program, [StartedByBft, .. args])}.");
    }

    /// <summary>Where `bft-bench` may be. The places that hold the same version as this program come first.</summary>
    private static IEnumerable<string> Folders()
    {
        yield return AppContext.BaseDirectory;

        // An installed .NET tool is started by a small executable, which lies beside those of the other tools.
        if (Path.GetDirectoryName(Environment.ProcessPath) is { } executables)
        {
            yield return executables;
        }

        // A native tool is linked from that folder, and lies in .store below it.
        if (AppContext.BaseDirectory.LastIndexOf("/.store/", StringComparison.Ordinal) is > 0 and int store)
        {
            yield return AppContext.BaseDirectory[..store];
        }

        // In a checkout, this program is in ROOT/src/Bft.Cli/bin/CONFIGURATION/FRAMEWORK.
        DirectoryInfo framework = new(AppContext.BaseDirectory);
        if (framework.Parent is { Parent.Parent.Parent.Parent: { } root } configuration
            && File.Exists(Path.Combine(root.FullName, "Bft.sln")))
        {
            yield return Path.Combine(root.FullName, "tools", "Bft.Bench", "bin", configuration.Name, framework.Name);
        }

        string path = Environment.GetEnvironmentVariable("PATH") ?? "";
        foreach (string folder in path.Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries))
        {
            yield return folder;
        }

        string home = Environment.GetEnvironmentVariable("DOTNET_CLI_HOME")
            ?? Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        if (home.Length > 0)
        {
            yield return Path.Combine(home, ".dotnet", "tools");
        }
    }

    /// <summary>Replaces this process with the program. It returns only if that fails, with the reason.</summary>
    /// <remarks>
    /// A child process would get a terminal's Ctrl-C directly and once more from us, and the second signal would end it
    /// without cleaning up.
    /// </remarks>
    private static string ReplaceProcess(string program, string[] arguments)
    {
        RemoveDiagnosticsSocket();
        _ = Exec(program, [.. arguments.Prepend(program).Select(Marshal.StringToCoTaskMemUTF8), 0]);
        return Marshal.GetLastPInvokeErrorMessage();
    }

    /// <summary>The runtime removes this socket when it exits, which it does not do before exec.</summary>
    private static void RemoveDiagnosticsSocket()
    {
        DirectoryInfo temporary = new(Path.GetTempPath());
        string pattern = $"dotnet-diagnostic-{Environment.ProcessId}-*-socket";
        try
        {
            // The newest one is ours. Earlier processes with the same id may have left others.
            temporary.EnumerateFiles(pattern).MaxBy(socket => socket.LastWriteTimeUtc)?.Delete();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The benchmarks can run all the same.
        }
    }

    [LibraryImport("libc", EntryPoint = "execv", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Exec(string path, nint[] arguments);
}
