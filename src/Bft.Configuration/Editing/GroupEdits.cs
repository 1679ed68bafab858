namespace Bft.Configuration;

/// <summary>Sets and removes groups, with their topics.</summary>
internal sealed class GroupEdits(DirectoryEdit edit, EditDraft draft)
{
    public void SetGroup(DirectoryGroup group)
    {
        ArgumentNullException.ThrowIfNull(group);
        DirectoryGroup? before = draft.FindGroup(group.Name);
        DirectoryGroup after = (DirectoryGroup)edit.Lists.Resolved(group with { Name = draft.GroupName(group.Name) });
        draft.Put(after);
        FollowGroup(before ?? new DirectoryGroup(group.Name, []), after);
        draft.Replay.Add(later => later.SetGroup(EntryMerge.Of(before, after, later.FindGroup(after.Name), edit.ReplacedLists)));
        foreach (string topic in BuiltInTopics.OfGroup(draft.GroupName(group.Name)))
        {
            draft.NoteOverruled(topic);
        }
    }

    public void RemoveGroup(string name)
    {
        DirectoryEntry known = draft.FindOrClosed(new(EntryKind.Group, draft.GroupName(name)))
            ?? throw new DirectoryException($"{draft.Organisation.Name} has no group '{name}' in the directory.");
        draft.RemoveWithTopics(known, BuiltInTopics.OfGroup(known.Name));
        edit.Consumers.RemoveConsumer(BuiltInTopics.Progress + known.Name);
        draft.Replay.Add(later => later.Draft.RemoveAgain(known, () => later.RemoveGroup(known.Name)));
    }

    /// <summary>
    /// A group's topic may have an entry of its own, such as for a longer retention, and its lists must follow the
    /// group's.
    /// </summary>
    private void FollowGroup(DirectoryGroup before, DirectoryGroup after)
    {
        foreach (DirectoryTopic topic in BuiltInTopics.OfGroup(after.Name).Select(draft.FindTopic).OfType<DirectoryTopic>())
        {
            IEnumerable<string> ReadersOf(DirectoryGroup group) =>
                topic.Name == BuiltInTopics.Dead + group.Name ? group.Members : NameLists.ListsOf(group);
            draft.Put(edit.Lists.Resolved(topic with
            {
                Publishers = Moved(topic.Publishers, before.Members, after.Members),
                Readers = Moved(topic.Readers, ReadersOf(before), ReadersOf(after)),
            }));
        }

        static string[] Moved(IEnumerable<string> list, IEnumerable<string> from, IEnumerable<string> to) =>
            [.. list.Except(from.Except(to, StringComparer.Ordinal), StringComparer.Ordinal)
                .Concat(to.Except(from, StringComparer.Ordinal))];
    }
}
