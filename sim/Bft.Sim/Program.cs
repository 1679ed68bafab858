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

        // Help names the launcher's command, not the file that it starts. Signals are ours, and so are exceptions.
        using StringWriter output = new();
        InvocationConfiguration invocation = new() { ProcessTerminationTimeout = null, EnableDefaultExceptionHandler = false, Output = output };
        int code = await parse.InvokeAsync(invocation, interruption.Token);
        await Console.Out.WriteAsync(output.ToString().Replace("Bft.Sim [", "bft sim [", StringComparison.Ordinal));
        return args.Length == 0 ? (int)ExitCode.Usage : code;
    }
}
