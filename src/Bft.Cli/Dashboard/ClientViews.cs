using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Directories;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's page of one client: its key, rights, groups and mailbox.</summary>
internal static class ClientViews
{
    private const int RowsMax = 100;

    public static async Task<Answer> OneAsync(BftClient client, TimeProvider time, string name, CancellationToken cancellationToken)
    {
        ClusterFile cluster = await DirectoryViews.PresentAsync(client, cancellationToken);

        // Some lists have only the name as it is shown.
        ClientEntry? found = cluster.ClientNamed(name, client.Identity)
            ?? cluster.AllClients.FirstOrDefault(one => PlainText.Escape(one.Name) == name || one.Key.ToString() == name);
        if (found is null)
        {
            return new MissingAnswer($"The cluster has no client named “{PlainText.Escape(name)}”.");
        }

        ClientRight[] rights = [.. new ClientRights(cluster, found).Entries.Take(RowsMax + 1)];
        TopicPage running = await client.GetTopicsAsync(BuiltInTopics.Progress, null, BftClient.TopicsPerPageMax, cancellationToken);
        string[] groups = [.. GroupsOf(cluster, found, running).Take(RowsMax + 1)];
        return new ClientAnswer(
            Name: found.Name,
            Key: found.Key.ToString(),
            AdminOf: cluster.Directory.ManagedBy(found.Key)?.Name,
            Weight: found.Weight,
            Rates: EntryFields.RatesOf(found),
            Source: EntryFields.SourceOf(cluster, found),
            Rights: rights.Take(RowsMax),
            HasMoreRights: rights.Length > RowsMax,
            Groups: groups.Take(RowsMax),
            HasMoreGroups: groups.Length > RowsMax,
            Mailbox: await MailboxAsync(client, time, BuiltInTopics.Inbox + found.Name, cancellationToken));
    }

    /// <summary>A group under a wide entry is declared nowhere, so only its progress shows that it exists.</summary>
    private static IEnumerable<string> GroupsOf(ClusterFile cluster, ClientEntry client, TopicPage running) =>
        cluster.Directory.Groups.Select(group => BuiltInTopics.Progress + group.Name)
            .Concat(EntryFields.TopicsOf(cluster).Select(one => one.Entry.Name))
            .Concat(running.Topics.Select(one => one.Topic.Name))
            .Where(topic => BuiltInTopics.Split(topic) is (BuiltInTopics.Progress, _) && !topic.EndsWith('*'))
            .Distinct(StringComparer.Ordinal)
            .Where(topic => cluster.PolicyFor(new Topic(topic)) is { Pattern: not "*" } policy && policy.Publishers.Contains(client.Key))
            .Select(topic => topic[BuiltInTopics.Progress.Length..]);

    private static async Task<MailboxRow?> MailboxAsync(
        BftClient client, TimeProvider time, string name, CancellationToken cancellationToken)
    {
        if (Topic.WhyIllegal(name) is not null || !client.Cluster.HasPolicyFor(new Topic(name)))
        {
            return null;
        }

        Topic topic = new(name);
        TopicInfo? figures = await TopicListing.FindAsync(client, topic, cancellationToken);
        return new MailboxRow(
            Topic: name,
            MayList: client.Cluster.RulesOf(topic).MayList(client.Identity),
            Messages: figures?.Messages ?? 0,
            Bytes: figures?.Bytes ?? 0,
            AgeSeconds: (time.GetUtcNow() - figures?.LastActivity)?.TotalSeconds);
    }
}
