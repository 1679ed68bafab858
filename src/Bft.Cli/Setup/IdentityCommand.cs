using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;

namespace Bft.Cli.Setup;

/// <summary>`bft identity`: a key for one client, before or after its cluster is created.</summary>
internal static class IdentityCommand
{
    private static readonly Argument<string> Name =
        new("NAME") { Description = "The client's name, such as alice, or alice@acme with its organisation." };

    private static readonly Option<string?> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "Directory for the new identity.key. Default: clients/NAME next to cluster.yaml.",
    };

    private static readonly Option<bool> Show =
        new("--show") { Description = "Create no key, and print the entry of the one that exists." };

    public static Command Create() => new Subcommand(
        "identity", "Create a key for a new client and print its public entry.", Run)
    {
        Takes = [Name, Options.Cluster, Out, Show, HostOptions.KeyPermissions],
        Examples = """
            Examples:
              bft identity alice@acme --out alice > alice.yaml
              bft identity alice --cluster cluster/cluster.yaml

            Run the first form on the client's own machine, so that the private key never leaves it. It needs no
            cluster.yaml. The printed entry is public. For a new cluster, give it to `bft init --client-from`. For a
            running cluster, give it to an admin for `bft client add --from`.
            """,
    };

    private static void Run(Session session)
    {
        string given = session.Get(Name), name = DirectoryNames.ShortOf(given);
        CommandException.ThrowIfAny(given == name ? ClusterFolder.WhyNoClient(name) : DirectoryNames.WhyNoClient(given));
        CommandException.ThrowIf(
            !session.Has(Out) && !ClusterFolder.IsGiven(session),
            "no place for the key was given. Pass --out DIR, or pass --cluster or set BFT_CLUSTER to keep the key "
            + "next to cluster.yaml.");
        string path = session.Get(Out) is { } directory
            ? Path.Combine(directory, ClusterFolder.IdentityFileName)
            : ClusterFolder.Of(session).ClientKey(name);
        ClusterFile? cluster = ClusterOf(session);
        KeyPermissions permissions = HostOptions.KeyPermissionsOf(session);
        PublicKey key = session.Get(Show) ? NewKeys.PublicKeyIn(path, permissions) : ClientKeys.Make(path, permissions);

        string full = cluster is null ? DirectoryNames.FullOf(given, Organisation.DefaultName)
            : cluster.Directory.Organisations is [var only] ? DirectoryNames.FullOf(given, only.Name)
            : given;
        string? proof = DirectoryNames.WhyNoClient(full) is null
            ? DirectoryFileWriter.ProofOf(ClientKeys.Sign(path, permissions, full, cluster))
            : null;
        session.Event(new IdentityEvent(given, key.ToString(), path, proof));
        if (!session.IsJson && !session.Get(Show))
        {
            session.Note($"Created {path}. Keep it secret: anyone who has it can act as {given}.");
            session.Note("The entry on standard output is public. " + NextStep(cluster, name, proof is not null));
            if (cluster is not null && proof is not null)
            {
                session.Note($"It is valid only in the cluster of {ClusterFolder.Of(session).ClusterFilePath}.");
            }
        }

        if (cluster?.Directory.IsUsed != false && DirectoryNames.WhyNoClient($"{name}@{Organisation.DefaultName}") is not null)
        {
            session.Note($"Only cluster.yaml can list the name '{name}'. For `bft client add`, begin a name with a letter or digit, and avoid 'admin'.");
        }

        session.Answer(
            TerminalText.Lines(
                [$"  - name: \"{given}\"", $"    key: \"{key}\"",
                    .. proof is null ? [] : new[] { $"    proof: \"{proof}\"" }]));
    }

    private static string NextStep(ClusterFile? cluster, string name, bool hasProof) =>
        cluster is null ? "Give it to an admin for `bft client add --from`, or for a new cluster to `bft init --client-from`."
        : hasProof ? "Give it to an admin for `bft client add --from`."
        : cluster.Directory.IsUsed
            ? $"For the directory it must name its organisation: run this again with {name}@ORGANISATION and --show."
        : $"Add it under 'clients' in every copy of cluster.yaml, add {name} to the lists of its topics, and send SIGHUP to each witness.";

    /// <summary>A key can be made before its cluster exists, so settings that cannot be read are no error.</summary>
    /// <remarks>The current context may be left from `bft dev`, and says nothing about a key in another folder.</remarks>
    private static ClusterFile? ClusterOf(Session session)
    {
        if (session.Has(Out) && !session.Has(Options.Cluster) && !session.Has(Options.Context) && !ClusterFolder.IsInEnvironment)
        {
            return null;
        }

        try
        {
            return ClusterFolder.IsGiven(session) ? ClusterFile.Load(ClusterFolder.Of(session).ClusterFilePath) : null;
        }
        catch (Exception error) when (error is ClusterFileException or CommandException)
        {
            return null;
        }
    }
}
