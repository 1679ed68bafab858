using System.CommandLine;
using Bft.Bench.Commands;
using Bft.Cli;
using Bft.Cli.Commands;
using Bft.Cli.Output;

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
        RootCommand root = Create(interruption);
        root.HelpName = program;
        ParseResult parse = root.Parse(words, new ParserConfiguration { ResponseFileTokenReplacer = null });
        int code = await Cli.Program.RunAsync(parse, interruption, program);
        return args.Length == 0 ? (int)ExitCode.Usage : code;
    }

    private static RootCommand Create(Interruption interruption)
    {
        RootCommand root = new("Benchmarks and capacity planning for Bft.")
        {
            Options.Json,
            Options.Quiet,
            BenchCommand.Create(interruption),
            PlanCommand.Create(interruption),

            // The benchmarks start this program again with the following commands.
            Hidden(InitCommand.Create(interruption)),
            Hidden(NodeCommand.Create(interruption)),
            Hidden(GatewayCommand.Create(interruption)),
            BenchCommand.CreateHostile(interruption),
            BenchCommand.CreateDiscard(interruption),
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
