using System.Globalization;
using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Directories;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's clients, rights and history of the directory.</summary>
internal sealed class DirectoryViews(BftClient client)
{
    private const int RowsMax = 25;

    private volatile History? _history;

    /// <summary>Returns the cluster's settings with the newest directory.</summary>
    public static async Task<ClusterFile> PresentAsync(BftClient client, CancellationToken cancellationToken) =>
        client.Cluster.Directory.IsUsed ? await client.Directory.RefreshAsync(cancellationToken) : client.Cluster;

    public async Task<DirectoryPageAnswer> PageAsync(string filter, CancellationToken cancellationToken)
    {
        ClusterFile cluster = await PresentAsync(client, cancellationToken);
        (DirectoryTopic Entry, PolicySource Source)[] entries =
        [
            .. EntryFields.TopicsOf(cluster).Concat(GroupsOf(cluster)).Where(one => IsWanted(RowOf(one))).Take(RowsMax + 1),
        ];
        IReadOnlyList<DirectoryEvent> events = await HistoryAsync(cluster.Directory, cancellationToken);
        return new DirectoryPageAnswer(
            Clients: Page(cluster.AllClients.Select(one => (string[])
                [one.Name, one.Key.ToString()[..16], Amounts.Number(one.Weight), EntryFields.RatesOf(one),
                    EntryFields.SourceOf(cluster, one)])),
            Rights: Page(entries.Select(RowOf)),
            Entries: entries.Take(RowsMax).Select(one => EntryRow.Of(one.Entry)),
            History: Page(events.Reverse().Select(one => (string[])
            [
                one.Time?.ToString("O", CultureInfo.InvariantCulture) ?? "",
                cluster.NameOf(one.Signer) ?? one.Signer.ToString()[..16],
                one.Entry?.Describe() ?? "", one.Problem ?? "",
            ])));

        bool IsWanted(string[] row) => row.Any(cell => cell.Contains(filter, StringComparison.OrdinalIgnoreCase));

        string[] RowOf((DirectoryTopic Entry, PolicySource Source) one) =>
        [
            one.Entry.Name, EntryFields.List(one.Entry.Publishers), EntryFields.List(one.Entry.Readers),
            EntryFields.RetentionOf(one.Entry, cluster, new Topic(one.Entry.Name)), EntryFields.NameOf(one.Source),
        ];

        TablePage Page(IEnumerable<string[]> rows)
        {
            string[][] found = [.. rows.Where(IsWanted).Take(RowsMax + 1)];
            return new TablePage(found.Take(RowsMax).Select(row => row.Select(PlainText.Escape)), HasMore: found.Length > RowsMax);
        }
    }

    private static IEnumerable<(DirectoryTopic Entry, PolicySource Source)> GroupsOf(ClusterFile cluster) =>
        cluster.Directory.Groups
        .Select(group => cluster.RulesOf(new Topic(BuiltInTopics.Progress + group.Name)))
        .Select(rules => (Entry: rules.Entry!, rules.Source))
        .Where(one => one is { Source: PolicySource.BuiltIn, Entry: not null });

    private async Task<IReadOnlyList<DirectoryEvent>> HistoryAsync(
        ClusterDirectory directory, CancellationToken cancellationToken) =>
        !directory.IsUsed ? []
        : _history is { } known && known.Digest == directory.Digest ? known.Events
        : (_history = new History(directory.Digest, await client.Directory.ReadLogAsync(cancellationToken))).Events;

    private sealed record History(Digest Digest, IReadOnlyList<DirectoryEvent> Events);
}
