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
        Description = "Path of cluster.yaml, or of its directory. The same as --cluster.",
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
        ClusterFolder folder = session.Get(File) is not { } path ? ClusterFolder.Of(session)
            : session.Has(Options.Cluster) ? throw new CommandException(ExitCode.Usage, "use only one of FILE and --cluster.")
            : ClusterFolder.At(path);
        ClusterFile cluster = folder.Load();
        if (session.IsJson)
        {
            session.Json.Write("check", fields => Write(fields, folder, cluster));
        }
        else
        {
            session.Answer(session.IsQuiet ? cluster.Genesis.Cluster.ToString() : Describe(cluster));
        }

        return cluster.SuspectPatterns.Count == 0 ? ExitCode.Ok : throw new CommandException(
            ExitCode.Usage,
            PlainText.Escape(
                $"{folder.ClusterFilePath} has topic patterns that can hardly be meant: "
                + $"{string.Join(", ", cluster.SuspectPatterns.Select(pattern => $"'{pattern}'"))}. Correct them as the warnings say."));
    }

    private static string Describe(ClusterFile cluster)
    {
        CommitteeSize size = cluster.Committee.Size;
        string[] lines =
        [
            $"Cluster '{cluster.Genesis.Name}' has {size.Count} witnesses. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.",
            .. cluster.Witnesses.Select(witness => $"  witness {witness.Index.Value}  {witness.Key}  {witness.Address.GetLeftPart(UriPartial.Authority)}"),
            $"Clients: {List(cluster.Clients.Select(client => client.Name))}",
            $"Topics: {List(cluster.Topics.Select(topic => topic.Pattern))}",
            $"Cluster id: {cluster.Genesis.Cluster}",
        ];
        return string.Join('\n', lines.Select(PlainText.Escape));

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
