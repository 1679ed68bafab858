using System.CommandLine;
using Bft.Bench.Commands;
using Bft.Cli;
using Bft.Cli.Gateways;
using Bft.Cli.Help;
using Bft.Cli.Orders;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.Cli.Setup;
using Bft.Cli.Witnesses;

namespace Bft.Bench;

internal static class Program
{
    public static async Task<int> Main(string[] args)
    {
        StandardDescriptors.SilenceThoseClosed();
        using Interruption interruption = new();
        (string program, string[] words) = args switch
        {
            [BenchLauncher.StartedByBft, .. var rest] => ("bft", rest),
            [] => ("bft-bench", ["--help"]),
            _ => ("bft-bench", args),
        };
        RootCommand root = Create();
        root.HelpName = program;
        ParseResult parse = root.Parse(words, new ParserConfiguration { ResponseFileTokenReplacer = null });
        int code = await Cli.Program.RunAsync(parse, interruption, program);
        return args.Length == 0 ? (int)ExitCode.Usage : code;
    }

    internal static RootCommand Create()
    {
        RootCommand root = new("Benchmarks and capacity planning for Bft.")
        {
            Options.Json,
            Options.Quiet,
            BenchCommand.Create(),
            PlanCommand.Create(),

            // The benchmarks start this program again with the following commands.
            Hidden(InitCommand.Create()),
            Hidden(NodeCommand.Create()),
            Hidden(GatewayCommand.Create()),
            Hidden(OrderCommand.Create()),
            BenchCommand.CreateHostile(),
            BenchCommand.CreateDiscard(),
        };
        NumberOptions.AddParsers(root);
        HelpWithExamples.Add(root, """
            Examples:
              bft-bench bench throughput --size 1KiB
              bft-bench plan --witnesses 7 --rate 20000

            `bft bench` and `bft plan` start this program, so either spelling does the same.
            """);
        return root;
    }

    private static Command Hidden(Command command)
    {
        command.Hidden = true;
        return command;
    }
}
