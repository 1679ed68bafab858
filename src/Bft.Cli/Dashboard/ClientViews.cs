using System.Text.Json.Nodes;
using Bft.Cli.Directories;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's page of one client: its key, rights, groups and mailbox.</summary>
internal static class ClientViews
{
    private const int RowsMax = 100;

    public static async Task<JsonObject> OneAsync(BftClient client, string name, CancellationToken cancellationToken)
    {
        ClusterFile cluster = await DirectoryViews.PresentAsync(client, cancellationToken);

        // Some lists have only the name as it is shown.
        ClientEntry? found = cluster.ClientNamed(name, client.Identity)
            ?? cluster.AllClients.FirstOrDefault(one => PlainText.Escape(one.Name) == name || one.Key.ToString() == name);
        if (found is null)
        {
            return new JsonObject { ["missing"] = $"The cluster has no client named “{PlainText.Escape(name)}”." };
        }

        JsonObject[] rights = [.. RightsOf(cluster, found).Take(RowsMax + 1)];
        TopicPage running = await client.GetTopicsAsync(BuiltInTopics.Progress, null, BftClient.TopicsPerPageMax, cancellationToken);
        string[] groups = [.. GroupsOf(cluster, found, running).Take(RowsMax + 1)];
        return new JsonObject
        {
            ["name"] = found.Name,
            ["key"] = found.Key.ToString(),
            ["adminOf"] = cluster.Directory.ManagedBy(found.Key)?.Name,
            ["weight"] = found.Weight,
            ["rates"] = EntryFields.RatesOf(found),
            ["source"] = EntryFields.SourceOf(cluster, found),
            ["rights"] = rights.Take(RowsMax).ToJson(),
            ["hasMoreRights"] = rights.Length > RowsMax,
            ["groups"] = groups.Take(RowsMax).ToJson(),
            ["hasMoreGroups"] = groups.Length > RowsMax,
            ["mailbox"] = await MailboxAsync(client, BuiltInTopics.Inbox + found.Name, cancellationToken),
        };
    }

    private static IEnumerable<JsonObject> RightsOf(ClusterFile cluster, ClientEntry client)
    {
        foreach ((DirectoryTopic entry, PolicySource source) in EntryFields.TopicsOf(cluster))
        {
            // One entry can override another of the same name, so a single topic is judged as the witnesses judge it.
            TopicPolicy? policy = entry.Name.EndsWith('*') ? cluster.Rules.Policies.PolicyOf(entry) : cluster.PolicyFor(new Topic(entry.Name));
            bool mayPublish = policy?.Publishers.Contains(client.Key) == true;
            bool mayRead = policy?.Readers.Contains(client.Key) == true;
            if (mayPublish || mayRead)
            {
                yield return new JsonObject
                {
                    ["name"] = entry.Name,
                    ["mayPublish"] = mayPublish,
                    ["mayRead"] = mayRead,
                    ["source"] = EntryFields.NameOf(source),
                };
            }
        }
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

    private static async Task<JsonObject?> MailboxAsync(BftClient client, string name, CancellationToken cancellationToken)
    {
        if (Topic.WhyIllegal(name) is not null || !client.Cluster.HasPolicyFor(new Topic(name)))
        {
            return null;
        }

        Topic topic = new(name);
        TopicInfo? figures = await TopicListing.FindAsync(client, topic, cancellationToken);
        return new JsonObject
        {
            ["topic"] = name,
            ["mayList"] = client.Cluster.RulesOf(topic).MayList(client.Identity),
            ["messages"] = figures?.Messages ?? 0,
            ["bytes"] = figures?.Bytes ?? 0,
            ["ageSeconds"] = (DateTimeOffset.UtcNow - figures?.LastActivity)?.TotalSeconds,
        };
    }
}
