using System.CommandLine;
using Bft.Cli;
using Bft.Protocol.Model;

namespace Bft.Sim;

internal static class Program
{
    public static async Task<int> Main(string[] args)
    {
        using Interruption interruption = new();
        ParseResult parse = SimCommand.Create(interruption, PlantedBugs.Perform).Parse(args.Length == 0 ? ["--help"] : args);
        if (UsageProblem.Of(parse, "bft sim") is { } problem)
        {
            await Console.Error.WriteLineAsync($"bft sim: {PlainText.Escape(problem)}");
            return (int)ExitCode.Usage;
        }

        // Signals are ours, and so are exceptions.
        InvocationConfiguration invocation = new() { ProcessTerminationTimeout = null, EnableDefaultExceptionHandler = false };
        int code = await parse.InvokeAsync(invocation, interruption.Token);
        return args.Length == 0 ? (int)ExitCode.Usage : code;
    }
}
