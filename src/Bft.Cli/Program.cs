using System.CommandLine;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.ServiceDefaults;

namespace Bft.Cli;

internal static class Program
{
    public static async Task<int> Main(string[] args)
    {
        StandardDescriptors.SilenceThoseClosed();
        OpenFileLimit.Raise();
        using Interruption interruption = new();
        args = HelpCommand.Rewrite(args);
        ParseResult parse = BftCommand.Parse(args.Length == 0 ? ["--help"] : args);
        if (parse.CommandResult.Command is BenchLauncher)
        {
            return await new Session(parse, interruption).RunAsync(session => BenchLauncher.StartAsync(session, args));
        }

        SystemAuthorities.HideIfUnused(parse);
        int code = await RunAsync(parse, interruption, "bft");
        return args.Length == 0 ? (int)ExitCode.Usage : code;
    }

    /// <summary>Runs a parsed command line, or reports what is wrong with it. `bft-bench` uses this too.</summary>
    /// <param name="parse">The command line.</param>
    /// <param name="interruption">The signals that stop the command.</param>
    /// <param name="program">What the user typed to start the program.</param>
    internal static async Task<int> RunAsync(ParseResult parse, Interruption interruption, string program)
    {
        if ((UsageProblem.Of(parse, program) ?? WorkingDirectory.ProblemOf(parse) ?? HeapLimit.Apply()) is { } problem)
        {
            new Session(parse, interruption).Report(ExitCode.Usage, problem);
            return (int)ExitCode.Usage;
        }

        using IDisposable trimming = NativeHeap.KeepTrimmed();

        // Signals are ours (Interruption) and so are exceptions (Session), both with exit codes of their own.
        Subcommand.Invocation invocation = new(interruption) { ProcessTerminationTimeout = null, EnableDefaultExceptionHandler = false };
        return await parse.InvokeAsync(invocation, interruption.Token);
    }
}
