using System.CommandLine;
using System.Text.Json;
using Bft.Cli.Clusters;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cli.Commands;

/// <summary>`bft check`: validates a cluster.yaml offline and prints its cluster id.</summary>
internal static class CheckCommand
{
    private static readonly Argument<string?> File = new("FILE")
    {
        Description = "Path of cluster.yaml, or of its directory. Default: --cluster, $BFT_CLUSTER, or ./cluster.yaml.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static Command Create(Interruption interruption)
    {
        Command command = new("check", "Validate a cluster.yaml offline and print its cluster id.") { File, Options.Cluster };
        HelpWithExamples.Add(command, """
            Examples:
              bft check cluster.yaml
              bft check --cluster /etc/bft/cluster.yaml && systemctl reload bft
              bft check cluster.yaml --quiet

            The check needs no key and no network. With --quiet it prints only the cluster id, and any warnings. It
            exits with 1 if the file is invalid, or if a topic pattern can hardly be meant, such as "orders.>".
            """);
        Session.Bind(command, interruption, session => Task.FromResult(Run(session)));
        return command;
    }

    private static ExitCode Run(Session session)
    {
        ClusterFolder folder = FolderOf(session);
        ClusterFile cluster = folder.Load();
        if (session.IsJson)
        {
            session.Json.Write("check", fields => Write(fields, folder, cluster));
        }
        else
        {
            foreach (string line in session.IsQuiet ? [cluster.Genesis.Cluster.ToString()] : Describe(cluster))
            {
                session.Answer(PlainText.Escape(line));
            }
        }

        return cluster.SuspectPatterns.Count == 0 ? ExitCode.Ok : throw new CommandException(
            ExitCode.Usage,
            PlainText.Escape(
                $"{folder.ClusterFilePath} has topic patterns that can hardly be meant: "
                + $"{string.Join(", ", cluster.SuspectPatterns.Select(pattern => $"'{pattern}'"))}. Correct them as the warnings say."));
    }

    private static ClusterFolder FolderOf(Session session) => (session.Get(File), session.Has(Options.Cluster)) switch
    {
        (null, false) when !ClusterFolder.IsInEnvironment => new ClusterFolder(ClusterFolder.ClusterFileName),
        (null, _) => ClusterFolder.Of(session),
        (string path, false) => ClusterFolder.At(path),
        _ => throw new CommandException(ExitCode.Usage, "use only one of FILE and --cluster."),
    };

    private static string[] Describe(ClusterFile cluster)
    {
        CommitteeSize size = cluster.Committee.Size;
        return
        [
            $"Cluster '{cluster.Genesis.Name}' has {size.Count} witnesses. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.",
            .. cluster.Witnesses.Select(witness => $"  witness {witness.Index.Value}  {witness.Key}  {witness.Address.GetLeftPart(UriPartial.Authority)}"),
            .. cluster.Followers.Where(follower => cluster.StandingOf(follower.Index) == WitnessStanding.Follower)
                .Select(follower => $"  follower {follower.Index.Value} {follower.Key}  {follower.Address.GetLeftPart(UriPartial.Authority)}"),
            .. cluster.Committee.Previous is null ? Array.Empty<string>() : [$"Epoch: {cluster.Committee.Epoch.Value}, from {ClusterFile.ChainFileName}"],
            $"Clients: {List(cluster.Clients.Select(client => client.Name))}",
            $"Topics: {List(cluster.Topics.Select(topic => topic.Pattern))}",
            $"Cluster id: {cluster.Genesis.Cluster}",
        ];

        static string List(IEnumerable<string> names) => string.Join(", ", names.DefaultIfEmpty("none"));
    }

    private static void Write(Utf8JsonWriter fields, ClusterFolder folder, ClusterFile cluster)
    {
        fields.WriteBoolean("ok", cluster.SuspectPatterns.Count == 0);
        fields.WriteString("cluster", cluster.Genesis.Cluster.ToString());
        fields.WriteString("name", cluster.Genesis.Name);
        fields.WriteString("file", folder.ClusterFilePath);
        fields.WriteNumber("witnesses", cluster.Witnesses.Count);
        fields.WriteNumber("quorum", cluster.Committee.Size.Quorum);
        fields.WriteNumber("epoch", cluster.Committee.Epoch.Value);
        WriteList("clients", cluster.Clients.Select(client => client.Name));
        WriteList("topics", cluster.Topics.Select(topic => topic.Pattern));
        WriteList("warnings", cluster.Warnings);

        void WriteList(string name, IEnumerable<string> values)
        {
            fields.WriteStartArray(name);
            foreach (string value in values)
            {
                fields.WriteStringValue(value);
            }

            fields.WriteEndArray();
        }
    }
}
