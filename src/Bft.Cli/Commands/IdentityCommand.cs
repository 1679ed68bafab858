using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Cli.Commands;

/// <summary>`bft identity`: a key for one client, before or after its cluster is created.</summary>
internal static class IdentityCommand
{
    private static readonly Argument<string> Name = new("NAME") { Description = "The client's name in cluster.yaml." };

    private static readonly Option<string?> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "Directory for the new identity.key. Default: clients/NAME next to cluster.yaml.",
    };

    public static Command Create() => new Subcommand(
        "identity", "Create a key for a new client and print its cluster.yaml entry.", Run)
    {
        Takes = [Name, Options.Cluster, Out, HostOptions.KeyPermissions],
        Examples = """
            Examples:
              bft identity alice --out alice > alice.yaml
              bft identity alice --cluster cluster/cluster.yaml

            Run the first form on the client's own machine, so that the private key never leaves it. It needs no
            cluster.yaml. The printed entry is public. For a new cluster, give it to `bft init --client-from`. For a
            running cluster, add it to every copy of cluster.yaml and send SIGHUP to each witness.
            """,
    };

    private static void Run(Session session)
    {
        string name = session.Get(Name);
        CommandException.ThrowIfAny(ClusterFolder.WhyNoClient(name));
        CommandException.ThrowIf(
            !session.Has(Out) && !session.Has(Options.Cluster) && !ClusterFolder.IsInEnvironment,
            "no place for the key was given. Pass --out DIR, or pass --cluster or set BFT_CLUSTER to keep the key "
            + "next to cluster.yaml.");
        string path = session.Get(Out) is { } directory ? Path.Combine(directory, ClusterFolder.IdentityFileName) : ClusterFolder.Of(session).ClientKey(name);
        PublicKey key = Make(path, HostOptions.KeyPermissionsOf(session));
        if (session.IsJson)
        {
            session.Json.Write("identity", fields =>
            {
                fields.WriteString("name", name);
                fields.WriteString("key", key.ToString());
                fields.WriteString("file", path);
            });
            return;
        }

        session.Note($"""
            Created {PlainText.Escape(path)}. Keep it secret: anyone who has it can act as {name}.
            The entry on standard output is public. For a new cluster, give it to `bft init --client-from`.
            For a running cluster, add it under 'clients' in every copy of cluster.yaml, add {name} to the
            'publish' or 'read' lists of its topics, and send SIGHUP to each witness.
            """);
        session.Answer($"""
              - name: "{name}"
                key: "{key}"
            """);
    }

    private static PublicKey Make(string path, KeyPermissions permissions)
    {
        if (Path.Exists(path))
        {
            // The run that created the key may have been killed before it printed the public key.
            throw new CommandException(
                ExitCode.Usage,
                $"{PlainText.Escape(path)} already exists, and a key is never overwritten. {PublicKeyNote(path, permissions)}"
                + "For another key, choose another directory with --out.");
        }

        string directory = Path.GetDirectoryName(Path.GetFullPath(path))!;
        KeyDirectory.Create(directory);
        return NewFiles.Create(directory, files => NewKeys.AddKey(files, path), verify: () => NewKeys.PublicKeyIn(path, permissions));
    }

    private static string PublicKeyNote(string path, KeyPermissions permissions)
    {
        try
        {
            return $"Its public key is {NewKeys.PublicKeyIn(path, permissions)}. ";
        }
        catch (IOException)
        {
            return "";
        }
    }
}
