using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Setup;

/// <summary>`bft check`: validates a cluster.yaml offline and prints its cluster id.</summary>
internal static class CheckCommand
{
    private static readonly Argument<string?> File = new("FILE")
    {
        Description = "Path of cluster.yaml, or of its directory. Default: --cluster, $BFT_CLUSTER, or ./cluster.yaml.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static Command Create() => new Subcommand(
        "check", "Validate a cluster.yaml offline and print its cluster id.", Run)
    {
        Takes = [File, Options.Cluster],
        Examples = """
            Examples:
              bft check cluster.yaml
              bft check --cluster /etc/bft/cluster.yaml && systemctl reload bft
              bft check cluster.yaml --quiet

            The check needs no key and no network. With --quiet it prints only the cluster id, and any warnings. It
            exits with 1 if the file is invalid. It shows the address and pins that apply to each witness, and names the
            entries that are not used.
            """,
    };

    private static void Run(Session session)
    {
        ClusterFolder folder = FolderOf(session);
        ClusterFile cluster = folder.Load();
        foreach (string warning in Signers.Warnings(cluster))
        {
            Session.Warn($"warning: {warning}");
        }

        session.Event(EventOf(folder, cluster));
        session.Answer(TerminalText.Lines(session.IsQuiet ? [cluster.Genesis.Cluster.ToString()] : Describe(cluster)));
    }

    private static ClusterFolder FolderOf(Session session) => (session.Get(File), session.Has(Options.Cluster)) switch
    {
        (null, false) when !ClusterFolder.IsInEnvironment => new ClusterFolder(ClusterFolder.ClusterFileName),
        (null, _) => ClusterFolder.Of(session),
        (string path, false) => ClusterFolder.At(path),
        _ => throw new CommandException(ExitCode.Usage, "use only one of FILE and --cluster."),
    };

    private static IEnumerable<WitnessEntry> Reached(ClusterFile cluster) =>
        cluster.Witnesses.Concat(cluster.Followers.Where(follower => cluster.StandingOf(follower.Index) == WitnessStanding.Follower));

    private static string[] Describe(ClusterFile cluster)
    {
        CommitteeSize size = cluster.Committee.Size;
        return
        [
            $"Cluster '{cluster.Genesis.Name}' has {size.Count} witnesses. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.",
            .. Reached(cluster).SelectMany(entry => (string[])
            [
                $"  {(cluster.StandingOf(entry.Index) == WitnessStanding.Member ? $"witness {entry.Index} " : $"follower {entry.Index}")} "
                    + $"{entry.Key}  {entry.Address.GetLeftPart(UriPartial.Authority)}{(entry.Socket is null ? "" : $"  unix:{entry.Socket}")}",
                .. entry.Operator is { } name ? [$"   operator  {name}"] : Array.Empty<string>(),
                $"        pin  {entry.Pin}",
                .. entry.NextPin is { } next ? [$"    nextPin  {next}"] : Array.Empty<string>(),
            ]),
            .. cluster.Committee.Previous is null ? Array.Empty<string>() : [$"Epoch: {cluster.Committee.Epoch.Value}, from {ClusterFile.ChainFileName}"],
            $"Clients: {List(cluster.Clients.Select(client => client.Name))}",
            $"Topics: {List(cluster.Topics.Select(topic => topic.Pattern))}",
            .. cluster.Directory.Organisations.Select(one =>
                $"Organisation {one.Name}: owns {List(one.Topics)}; admins {string.Join(", ", one.Admins)}"
                + (one.Orderer is { } orderer ? $"; orderer {orderer}" : "")),
            .. EntryNotes.Of(cluster).Select(note => $"Note: {note.Text}"),
            $"Cluster id: {cluster.Genesis.Cluster}",
        ];

        static string List(IEnumerable<string> names) => string.Join(", ", names.DefaultIfEmpty("none"));
    }

    private static CheckEvent EventOf(ClusterFolder folder, ClusterFile cluster) => new(
        Ok: true,
        Cluster: cluster.Genesis.Cluster.ToString(),
        Name: cluster.Genesis.Name,
        File: folder.ClusterFilePath,
        Witnesses: cluster.Witnesses.Count,
        Quorum: cluster.Committee.Size.Quorum,
        Epoch: cluster.Committee.Epoch.Value,
        Clients: cluster.Clients.Select(client => client.Name),
        Topics: cluster.Topics.Select(topic => topic.Pattern),
        Organisations: cluster.Directory.Organisations.Select(one => one.Name),
        Warnings: cluster.Warnings.Concat(Signers.Warnings(cluster)),
        Notes: EntryNotes.Of(cluster).Select(note => note.Text),
        Entries: Reached(cluster).Select(entry => new WitnessEntryJson(
            Witness: entry.Index.Value,
            Key: entry.Key.ToString(),
            Address: entry.Address.GetLeftPart(UriPartial.Authority),
            Pin: entry.Pin.ToString(),
            NextPin: entry.NextPin?.ToString(),
            Unix: entry.Socket,
            Operator: entry.Operator)));
}
