using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Crypto;

namespace Bft.Cli.Commands;

/// <summary>`bft identity`: a key for one more client of a cluster that is there already.</summary>
internal static class IdentityCommand
{
    private static readonly Argument<string> Name = new("NAME") { Description = "The client's name in cluster.yaml." };

    private static readonly Option<string?> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "Directory for the new identity.key. Default: clients/NAME next to cluster.yaml.",
    };

    public static Command Create(Interruption interruption)
    {
        Command command = new("identity", "Create a key for a new client and print its cluster.yaml entry.")
        {
            Name, Options.Cluster, Out,
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft identity alice --out alice
              bft identity alice --cluster cluster/cluster.yaml

            Run the first form on the client's own machine, so that the private key never leaves it. The client can
            connect once you have added the entry to every copy of cluster.yaml and sent SIGHUP to each witness.
            """);
        Session.Bind(command, interruption, session => Task.FromResult(Run(session)));
        return command;
    }

    private static ExitCode Run(Session session)
    {
        string name = session.Get(Name);
        if (ClusterFolder.WhyNoClient(name) is { } reason)
        {
            throw new CommandException(ExitCode.Usage, reason);
        }

        string path = session.Get(Out) is { } directory ? Path.Combine(directory, ClusterFolder.IdentityFileName) : ClusterFolder.Of(session).ClientKey(name);
        PublicKey key = ClusterMaker.NewKey(path);
        if (session.IsJson)
        {
            session.Json.Write("identity", fields =>
            {
                fields.WriteString("name", name);
                fields.WriteString("key", key.ToString());
                fields.WriteString("file", path);
            });
            return ExitCode.Ok;
        }

        session.Note(
            $"Created {path}. Keep it secret: anyone who has it can act as {name}.\n"
            + $"In every copy of cluster.yaml, add the entry below under 'clients' and add {name} to the\n"
            + "'publish' or 'read' lists of its topics. Then send SIGHUP to each witness.");
        session.Answer($"""
              - name: "{name}"
                key: "{key}"
            """);
        return ExitCode.Ok;
    }
}
