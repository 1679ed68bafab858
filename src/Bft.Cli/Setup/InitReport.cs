using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Setup;

/// <summary>Prints what `bft init` created, and what to do next.</summary>
internal static class InitReport
{
    public static void Print(Session session, string directory, ClusterFile file, Members members)
    {
        string path = Path.Combine(directory, ClusterFolder.ClusterFileName);
        session.Event(new NewClusterEvent(
            Cluster: file.Genesis.Cluster.ToString(),
            File: path,
            Witnesses: file.Witnesses.Count,
            Quorum: file.Committee.Size.Quorum,
            Clients: file.Clients.Select(client => client.Name),
            Organisations: file.Directory.Organisations.Select(one => one.Name)));

        session.Say(TerminalText.Lines(Lines(directory, Screen.Quoted(path), file, members)));
        if (file.Clients.Count == 0 && !file.Directory.IsUsed)
        {
            session.Note(
                "The cluster has no client yet. `bft identity NAME --out DIR` creates one and prints its entry. Put the "
                + "entry below 'clients:' in place of the [], and add the name to the lists under 'topics'. "
                + "This does not change the cluster id.");
        }
    }

    private static IEnumerable<string> Lines(string directory, string path, ClusterFile file, Members members)
    {
        CommitteeSize size = file.Committee.Size;
        bool isAssembled = members.Witnesses.Count > 0;
        yield return $"Created a cluster of {size.Count} witnesses in {directory}. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.";
        yield return "  cluster.yaml        shared by all witnesses and clients; contains no secrets";
        if (!isAssembled)
        {
            yield return $"  {$"witness-0 … {size.Count - 1}",-18}  private keys; move each to its witness's machine";
        }

        if (members.NewClients is [string first, .. var others])
        {
            yield return $"  {"clients/" + DirectoryNames.ShortOf(first) + (others.Count > 0 ? " …" : ""),-18}  private key for publishing and subscribing";
        }

        foreach (Organisation one in file.Directory.Organisations)
        {
            yield return isAssembled
                ? $"The organisation {one.Name} owns {string.Join(", ", one.Topics.DefaultIfEmpty("no topics"))}."
                : "  admin               private key for `bft client`, `bft topic` and `bft group`";
        }

        yield return $"Cluster id: {file.Genesis.Cluster}";
        yield return "";
        if (isAssembled)
        {
            yield return "Next, send cluster.yaml to every operator and client. Each operator compares the cluster id with the";
            yield return "others over another channel, and starts the witness from the directory that has its keys:";
            yield return $"  {Screen.Program} check --cluster cluster.yaml";
            yield return $"  {Screen.Program} node --cluster cluster.yaml --key DIR";
            if (file.Directory.Organisations.Any(one => one.Orderer is not null))
            {
                yield return $"  {Screen.Program} order run --cluster cluster.yaml --identity DIR/orderer";
            }

            yield break;
        }

        string identity = members.NewClients.Count == 0 ? " --identity DIR" : "";
        yield return $"Next, start each witness (--index 0 to {size.Count - 1}), then publish and subscribe:";
        yield return $"  {Screen.Program} node --cluster {path} --index 0";
        yield return $"  {Screen.Program} publish news --cluster {path}{identity} --message hello";
        yield return $"  {Screen.Program} subscribe news --cluster {path}{identity} --from earliest";
    }
}
