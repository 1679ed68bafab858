using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Groups;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Directories;

/// <summary>The commands of `bft group` that change the directory.</summary>
internal static class GroupEntryCommands
{
    private static readonly ListOptions Members = new(EntryLists.Writers, "members", "may work in the group");
    private static readonly ListOptions Readers =
        new(EntryLists.Readers, "read", "may read its progress, besides the organisation's own");

    private static Argument<string> Name => GroupConnection.Group;

    public static Command[] Create() =>
    [
        new Subcommand("add", "Add a group, with the topics for its progress and its dead letters.", DirectoryRun.Changing(Add))
        {
            Takes = [Name, .. Members.All, .. Readers.All, .. DirectoryRun.ToChange],
            Examples =
                "Examples:\n  bft group add mill --members w1,w2\n\nThe members also need the right to read the topic of the jobs.",
        },
        new Subcommand("edit", "Change who may work in a group.", DirectoryRun.Changing(Edit))
        {
            Takes = [Name, .. Members.All, .. Readers.All, .. DirectoryRun.ToChange],
            Examples = "Examples:\n  bft group edit mill --add-members w3",
        },
        new Subcommand("list", "List the groups that were added, or that have been at work.", ListAsync)
        {
            Takes = [.. DirectoryRun.ToRead],
            Examples = "Examples:\n  bft group list --json",
        },
        new Subcommand(
            "remove",
            "Remove a group, and delete its progress and its dead letters for ever.",
            DirectoryRun.Changing((session, edit) => edit.RemoveGroup(session.Get(Name)), (session, _) => session.Get(Name)))
        {
            Takes = [Name, .. DirectoryRun.ToChange],
            Examples = "Examples:\n  bft group remove mill",
        },
    ];

    private static void Add(Session session, DirectoryEdit edit)
    {
        CommandException.ThrowIf(!Members.All.Any(option => session.Has(option)), "name the group's members with --members.");
        DirectoryGroup? known = edit.FindGroup(session.Get(Name));
        Set(session, edit, known ?? new DirectoryGroup(session.Get(Name), PresentMembers(edit, session.Get(Name))));
        CommandException.ThrowIf(
            known is not null && edit.Changes.Count > 0,
            $"the group '{known?.Name}' exists already. `bft group edit` changes it.", ExitCode.Invalid);
    }

    /// <summary>A group that nobody has added takes its members from a wider entry.</summary>
    private static IReadOnlyList<string> PresentMembers(DirectoryEdit edit, string group)
    {
        string progress = BuiltInTopics.Progress + edit.Draft.GroupName(group);
        return Topic.WhyIllegal(progress) is null ? edit.Cluster.RulesOf(new Topic(progress)).Entry?.Publishers ?? [] : [];
    }

    private static void Edit(Session session, DirectoryEdit edit) => Set(session, edit, edit.FindGroup(session.Get(Name))
        ?? throw new DirectoryException(
            $"{edit.Organisation.Name} has no group '{session.Get(Name)}'. `bft group add` makes one."));

    private static void Set(Session session, DirectoryEdit edit, DirectoryGroup before) =>
        edit.SetGroup(
            before with { Members = Members.Apply(session, edit, before.Members), Readers = Readers.Apply(session, edit, before.Readers) });

    private static async Task ListAsync(Session session)
    {
        await using Connection connection = DirectoryRun.Open(session);
        ClusterFile cluster = await DirectoryRun.ReadAsync(session, connection, connection.Client.Directory.RefreshAsync);
        Dictionary<string, DateTimeOffset> active =
            await DirectoryRun.ReadAsync(session, connection, stop => FindActiveAsync(connection.Client, stop));
        TextTable table = new("GROUP", "MEMBERS", "OTHER READERS", "LAST RECORD");
        foreach (string name in cluster.Directory.Groups.Select(group => group.Name).Union(active.Keys, StringComparer.Ordinal)
            .Order(StringComparer.Ordinal))
        {
            DirectoryGroup? added = cluster.Directory.GroupOf(name);
            if (added is not null)
            {
                session.Event(new EntryEvent("groupEntry", EntryJson.Of(added)));
            }

            bool isActive = active.TryGetValue(name, out DateTimeOffset last);
            if (isActive)
            {
                session.Event(new ActiveGroupEvent(name, last.UtcDateTime));
            }

            IReadOnlyList<string> members = added?.Members ?? cluster.RulesOf(new Topic(BuiltInTopics.Progress + name)).Entry?.Publishers ?? [];
            string record = isActive ? $"{Amounts.Age(last, session.Now)} ago"
                : cluster.RulesOf(new Topic(BuiltInTopics.Progress + name)).MayList(connection.Client.Identity) ? "none"
                : "not readable";
            table.Add(name, EntryFields.List(members), added is null ? "" : EntryFields.List(added.Readers), record);
        }

        table.Show(session, "There are no groups. `bft consume TOPIC --group NAME` starts one.");
    }

    /// <summary>A group that nobody has added shows only by the topic of its progress.</summary>
    private static async Task<Dictionary<string, DateTimeOffset>> FindActiveAsync(BftClient client, CancellationToken cancellationToken)
    {
        Dictionary<string, DateTimeOffset> groups = new(StringComparer.Ordinal); // bound: the witnesses' topics
        string? after = null;
        do
        {
            TopicPage page = await client.GetTopicsAsync(BuiltInTopics.Progress, after, BftClient.TopicsPerPageMax, cancellationToken);
            foreach (TopicInfo topic in page.Topics)
            {
                groups[topic.Topic.Name[BuiltInTopics.Progress.Length..]] = topic.LastActivity;
            }

            after = page.Next;
        }
        while (after is not null);
        return groups;
    }
}
