using Bft.Cli.Directories;
using Bft.Configuration;

namespace Bft.Cli.Dashboard.Answers;

internal sealed record ClientAnswer(
    string Name,
    string Key,
    string? AdminOf,
    int Weight,
    string Rates,
    string Source,
    IEnumerable<ClientRight> Rights,
    bool HasMoreRights,
    IEnumerable<string> Groups,
    bool HasMoreGroups,
    MailboxRow? Mailbox) : Answer;

internal sealed record MailboxRow(string Topic, bool MayList, long Messages, long Bytes, double? AgeSeconds);

internal sealed record DirectoryPageAnswer(
    TablePage Clients, TablePage Rights, IEnumerable<EntryRow> Entries, TablePage History) : Answer;

internal sealed record TablePage(IEnumerable<IEnumerable<string>> Rows, bool HasMore);

/// <summary>An entry with its exact names, from which the page makes links.</summary>
internal sealed record EntryRow(string Name, IEnumerable<string> Publish, IEnumerable<string> Read)
{
    public static EntryRow Of(DirectoryTopic entry) => new(entry.Name, entry.Publishers, entry.Readers);
}
