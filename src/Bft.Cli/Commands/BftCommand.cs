using System.CommandLine;
using Bft.Cli.Dev;
using Bft.Cli.Directories;

namespace Bft.Cli.Commands;

/// <summary>The whole command line.</summary>
internal static class BftCommand
{
    // The options are static and remember each command that has them, so every further tree would slow the parser down.
    private static readonly RootCommand Root = Create();

    /// <summary>Reads a command line. A message, topic or name may begin with '@': no word stands for what is in a file.</summary>
    public static ParseResult Parse(IReadOnlyList<string> words)
    {
        ParserConfiguration configuration = new() { ResponseFileTokenReplacer = null };
        ParseResult parse = Root.Parse(words, configuration);
        return Queues.QueuesCommand.AsListing(parse) is { } listing && Root.Parse(listing, configuration) is var other
            && UsageProblem.Of(other) is null
            ? other
            : parse;
    }

    private static RootCommand Create()
    {
        RootCommand root = new(
            "Byzantine-fault-tolerant publish and subscribe. A subscriber accepts a message only after a quorum of "
            + "servers, called witnesses, has certified it by storing and signing it.")
        {
            Options.Json,
            Options.Quiet,
            Options.Context,
            DevCommand.Create(),
            InitCommand.Create(),
            IdentityCommand.Create(),
            ClientCommand.Create(),
            TopicCommand.Create(),
            DirectoryCommand.Create(),
            NodeCommand.Create(),
            WitnessCommand.Create(),
            CommitteeCommand.Create(),
            CheckCommand.Create(),
            PublishCommand.Create(),
            SubscribeCommand.Create(),
            Orders.OrderCommand.Create(),
            TopicsCommand.Create(),
            CursorsCommand.Create(),
            JournalCommand.Create(),
            LagCommand.Create(),
            SendCommand.Create(),
            InboxCommand.Create(),
            RequestCommand.Create(),
            ReplyCommand.Create(),
            ConsumeCommand.Create(),
            GroupCommand.Create(),
            DeadCommand.Create(),
            Queues.QueuesCommand.Create(),
            EncryptionKeyCommand.Create(),
            ExportCommand.Create(),
            VerifyCommand.Create(),
            StatusCommand.Create(),
            EvidenceCommand.Create(),
            DashboardCommand.Create(),
            GatewayCommand.Create(),
            DemoCommand.Create(),
            new BenchLauncher("bench", BenchLauncher.BenchDescription),
            new BenchLauncher("plan", BenchLauncher.PlanDescription),
            ContextCommand.Create(),
            CompletionCommand.Create(),
            HelpCommand.Create(),
        };
        NumberOptions.AddParsers(root);
        HelpWithExamples.Add(root, """
            Examples:
              bft dev                                             run a cluster on this machine
              bft demo                                            watch a cluster survive faults
              bft init --witnesses 4 --out cluster                create keys and cluster.yaml
              bft node --cluster cluster/cluster.yaml --index 0   run a witness
              bft publish news --cluster cluster/cluster.yaml --lines FILE

            With one operator for each witness:
              bft witness init --address HOST:PORT --out DIR      each operator creates their own keys
              bft init --from a.yaml --from b.yaml ...            one of them assembles the public parts
              bft check cluster.yaml                              everybody compares the cluster id
              bft committee --help                                later, change the witnesses or their keys

            In a source checkout:
              ./bft test            run the tests
              ./bft sim --help      simulate whole clusters with faults, reproducibly from a seed
              ./bft pack            write the NuGet packages and the Linux archive to artifacts/
              ./bft install --help  install bft so that it works without the source tree

            Environment:
              BFT_CLUSTER   the default for --cluster
              BFT_IDENTITY  the default for --identity
              BFT_CONTEXT   the default for --context

            Exit codes:

            """ + string.Join('\n', ExitCodes.Table.Select(row => $"  {(int)row.Code,3}  {row.Meaning}")));
        return root;
    }
}
