using System.CommandLine;
using Bft.Cli.Groups;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Crypto;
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
        new Subcommand("list", "List the groups of the directory.", DirectoryRun.Reading(List))
        {
            Takes = [.. DirectoryRun.ToRead],
            Examples = "Examples:\n  bft group list --json",
        },
        new Subcommand(
            "remove",
            "Remove a group, and delete its progress and its dead letters for ever.",
            DirectoryRun.Changing((session, edit) => edit.RemoveGroup(session.Get(Name)), (session, _) => session.Get(Name)))
        {
            Takes = [Name, DirectoryRun.Yes, .. DirectoryRun.ToChange],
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
        string progress = BuiltInTopics.Progress + edit.GroupName(group);
        return Topic.WhyIllegal(progress) is null ? edit.Cluster.EntryFor(new Topic(progress), out _)?.Publishers ?? [] : [];
    }

    private static void Edit(Session session, DirectoryEdit edit) => Set(session, edit, edit.FindGroup(session.Get(Name))
        ?? throw new DirectoryException(
            $"{edit.Organisation.Name} has no group '{session.Get(Name)}'. `bft group add` makes one."));

    private static void Set(Session session, DirectoryEdit edit, DirectoryGroup before) =>
        edit.SetGroup(
            before with { Members = Members.Apply(session, edit, before.Members), Readers = Readers.Apply(session, edit, before.Readers) });

    private static void List(Session session, ClusterFile cluster, PublicKey self)
    {
        TextTable table = new("GROUP", "MEMBERS", "OTHER READERS");
        foreach (DirectoryGroup group in cluster.Directory.Groups)
        {
            session.Event("groupEntry", fields => EntryFields.Write(fields, group));
            table.Add(group.Name, EntryFields.List(group.Members), EntryFields.List(group.Readers));
        }

        table.Show(session, "The directory has no groups.");
    }
}
