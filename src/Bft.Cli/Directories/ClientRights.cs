using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Directories;

/// <summary>What one entry lets a client do.</summary>
internal sealed record ClientRight(string Name, bool MayPublish, bool MayRead, string Source);

/// <summary>The entries that give a client a right, and those that take away what a wider one gives.</summary>
internal sealed class ClientRights
{
    private readonly ClientRight[] _all;
    private readonly ClientRight[] _patterns;

    public ClientRights(ClusterFile cluster, ClientEntry client)
    {
        _all = [.. EntryFields.TopicsOf(cluster).Select(one => RightOf(one.Entry, one.Source))];
        _patterns = Array.FindAll(_all, right => right.Name.EndsWith('*'));

        ClientRight RightOf(DirectoryTopic entry, PolicySource source)
        {
            // One entry can override another of the same name, so a single topic is judged as the witnesses judge it.
            TopicPolicy? policy = entry.Name.EndsWith('*') ? cluster.Rules.Policies.PolicyOf(entry) : cluster.PolicyFor(new Topic(entry.Name));
            return new ClientRight(
                entry.Name, policy?.Publishers.Contains(client.Key) == true, policy?.Readers.Contains(client.Key) == true, EntryFields.NameOf(source));
        }
    }

    public IEnumerable<ClientRight> Entries =>
        _all.Where(right => right.MayPublish || right.MayRead || IsException(right, wider => wider.MayPublish || wider.MayRead));

    public IEnumerable<string> Granted(Func<ClientRight, bool> may) => _all.Where(may).Select(right => right.Name).Distinct();

    public IEnumerable<string> Excepted(Func<ClientRight, bool> may) =>
        _all.Where(right => IsException(right, may)).Select(right => right.Name).Distinct();

    public string TextOf(Func<ClientRight, bool> may) =>
        EntryFields.List(Granted(may), "none") + (Excepted(may).Any() ? $", but not {EntryFields.List(Excepted(may))}" : "");

    private bool IsException(ClientRight right, Func<ClientRight, bool> may) =>
        !may(right) && _patterns.Any(wider => may(wider) && wider.Name != right.Name && right.Name.AsSpan().StartsWith(wider.Name.AsSpan(..^1)));
}
