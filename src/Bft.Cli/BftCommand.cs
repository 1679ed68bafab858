using System.CommandLine;
using System.CommandLine.Help;
using Bft.Cli.Committees;
using Bft.Cli.Cursors;
using Bft.Cli.Dashboard;
using Bft.Cli.Demo;
using Bft.Cli.Dev;
using Bft.Cli.Directories;
using Bft.Cli.Doctor;
using Bft.Cli.Gateways;
using Bft.Cli.Groups;
using Bft.Cli.Help;
using Bft.Cli.Messaging;
using Bft.Cli.Monitoring;
using Bft.Cli.Processes;
using Bft.Cli.Proofs;
using Bft.Cli.Publishing;
using Bft.Cli.Setup;
using Bft.Cli.Subscribing;
using Bft.Cli.Witnesses;

namespace Bft.Cli;

/// <summary>The whole command line.</summary>
internal static class BftCommand
{
    // The options are static and remember each command that has them, so every further tree would slow the parser down.
    private static readonly RootCommand Root = Create();

    /// <summary>Reads a command line. A message, topic or name may begin with '@': no word stands for what is in a file.</summary>
    public static ParseResult Parse(IReadOnlyList<string> words) =>
        Root.Parse(words, new ParserConfiguration { ResponseFileTokenReplacer = null });

    private static RootCommand Create()
    {
        RootCommand root = new()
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
            DoctorCommand.Create(),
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
        root.Options.OfType<HelpOption>().Single().Action = new RootHelp();
        return root;
    }
}
