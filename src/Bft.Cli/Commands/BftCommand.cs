using System.CommandLine;

namespace Bft.Cli.Commands;

/// <summary>The whole command line.</summary>
internal static class BftCommand
{
    /// <summary>Reads a command line. A message, topic or name may begin with '@': no word stands for what is in a file.</summary>
    public static ParseResult Parse(IReadOnlyList<string> words, Interruption interruption) =>
        Create(interruption).Parse(words, new ParserConfiguration { ResponseFileTokenReplacer = null });

    private static RootCommand Create(Interruption interruption)
    {
        RootCommand root = new("Certified broadcast: no receiver takes a message that a quorum of witnesses has not signed for.")
        {
            Options.Json,
            Options.Quiet,
            InitCommand.Create(interruption),
            IdentityCommand.Create(interruption),
            NodeCommand.Create(interruption),
            PublishCommand.Create(interruption),
            SubscribeCommand.Create(interruption),
            VerifyCommand.Create(interruption),
            StatusCommand.Create(interruption),
            EvidenceCommand.Create(interruption),
            DemoCommand.Create(interruption),
            new BenchLauncher("bench", BenchLauncher.BenchDescription),
            new BenchLauncher("plan", BenchLauncher.PlanDescription),
        };
        HelpWithExamples.Add(root, """
            Examples:
              bft demo                                            see it work, on this machine, in half a minute
              bft init --witnesses 4 --out cluster                make keys, certificates and cluster.yaml
              bft node --cluster cluster/cluster.yaml --index 0   run a witness
              bft publish news --cluster cluster/cluster.yaml --lines FILE

            In the source tree, by the launcher:
              ./bft test            run the tests
              ./bft sim --help      simulate whole clusters with faults, reproducibly from a seed
              ./bft pack            write the NuGet packages and the Linux archive to artifacts/
              ./bft install --help  install bft so that it works without the source tree

            Environment:
              BFT_CLUSTER   stands in for --cluster
              BFT_IDENTITY  stands in for --identity

            Exit codes:

            """ + string.Join('\n', ExitCodes.Table.Select(row => $"  {(int)row.Code,3}  {row.Meaning}")));
        return root;
    }
}
