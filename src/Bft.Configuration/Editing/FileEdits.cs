using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>Turns a file of entries into the changes that make the directory match it.</summary>
internal sealed class FileEdits(DirectoryEdit edit, EditDraft draft)
{
    public void Apply(DirectoryFile file, bool prune)
    {
        ArgumentNullException.ThrowIfNull(file);
        Refuse((file.Organisation ?? draft.Organisation.Name) == draft.Organisation.Name ? null
            : $"The file describes {file.Organisation}, but this key is an admin of {draft.Organisation.Name}.");
        edit.ReplacedLists = EntryLists.Writers | EntryLists.Readers;
        HashSet<EntryId> listed =
            [.. file.Entries.Select(
                entry => entry is DirectoryGroup ? entry.Id with { Name = draft.GroupName(entry.Name) } : entry.Id)];
        DirectoryEntry[] unlisted = prune ? [.. draft.Entries.Where(entry => !listed.Contains(entry.Id))] : [];
        Each<DirectoryClient>(unlisted, client => edit.Clients.RemoveClient(client.Name));
        Each<DirectoryGroup>(unlisted, group => edit.Groups.RemoveGroup(group.Name));
        // A topic to which a new entry applies has been moved under it, and keeps its messages.
        string[] added =
            [.. file.Entries.OfType<DirectoryTopic>().Where(topic => draft.Before(topic.Id) is not DirectoryTopic)
                .Select(topic => topic.Name)];
        Each<DirectoryTopic>(unlisted, topic => edit.Topics.RemoveTopic(topic.Name, added));
        DirectoryTopic[] moved = [.. unlisted.OfType<DirectoryTopic>().Where(topic => !draft.Closed.Contains(topic.Id))];
        if (prune)
        {
            edit.Clients.PurgeLeftMail();
        }

        Each<RetiredKey>(file.Entries, edit.Clients.SetRetired);
        Each<DirectoryClient>(file.Entries, client => edit.Clients.SetClient(client));
        Each<DirectoryTopic>(file.Entries, edit.Topics.SetTopic);
        Each<DirectoryGroup>(file.Entries, edit.Groups.SetGroup);
        Each<DirectoryTopic>(file.Entries, topic => edit.Consumers.KeepUntilDone(topic.Name, file.Consumers.GetValueOrDefault(topic.Name, [])));
        Each<TopicOrder>(file.Orders, edit.Orders.ContinueOrder);
        foreach ((string owner, bool isAccepted) in file.OrdersFor)
        {
            edit.Orders.Decide(owner, isAccepted);
        }

        edit.Topics.KeepRemovedClosed();
        if (moved is not [] && edit.Topics.WhyExposed(moved) is { } exposed)
        {
            Refuse($"{exposed} Keep the entry in the file. To open its messages, give it those readers first.");
        }

        foreach (RetiredKey retired in file.Entries.OfType<RetiredKey>().Where(retired => draft.Before(retired.Id) is null))
        {
            edit.Orders.NoteRetiredOrderer(retired, "The file retires it. To keep it, move its line from retiredKeys to clients.");
        }

        static void Each<T>(IEnumerable<DirectoryEntry> entries, Action<T> change)
        {
            foreach (T entry in entries.OfType<T>().ToList())
            {
                change(entry);
            }
        }
    }
}
