using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Directories;

/// <summary>Shows entries of the directory as the cells of a table.</summary>
internal static class EntryFields
{
    /// <summary>Returns the entries of cluster.yaml and of the directory.</summary>
    public static IEnumerable<(DirectoryTopic Entry, PolicySource Source)> TopicsOf(ClusterFile cluster) =>
        cluster.Topics.Select(listed => (cluster.Rules.Entries.EntryOf(listed), PolicySource.File))
            .Concat(cluster.Directory.Topics.Select(topic => (topic, PolicySource.Directory)))
            .Concat(cluster.Directory.Organisations.SelectMany(one => cluster.Directory.ClosedIn(one.Name)).OfType<DirectoryTopic>()
                .Select(topic => (topic, PolicySource.Closed)));

    public static string NameOf(PolicySource source) =>
        source switch
        {
            PolicySource.File => "cluster.yaml",
            PolicySource.Directory => "directory",
            PolicySource.Closed => "closed",
            PolicySource.BuiltIn or _ => "built-in",
        };

    public static string SourceOf(ClusterFile cluster, ClientEntry client) =>
        NameOf(client.Organisation is null || cluster.Directory.Ownership.ClientOf(client.Key) is not null
            ? PolicySource.File
            : PolicySource.Directory);

    public static string List(IEnumerable<string> names, string ifEmpty = "nobody") =>
        string.Join(", ", names.DefaultIfEmpty(ifEmpty));

    public static string RetentionOf(DirectoryTopic topic, ClusterFile cluster, Topic name)
    {
        string kept = cluster.Directory.HasVoidConsumers(topic.Name) ? "everything, until --until-done is set again" : RetentionOf(topic);
        AppendOnlyPromise? promise = cluster.PromiseOf(name);
        if (cluster.RulesOf(name).UntilDoneWords() is [_, ..] consumers)
        {
            string until = $"until done by {List(consumers)}";
            kept = promise is null && topic is { RetainAge: null, RetainBytes: null } ? until : $"{kept}; at least {until}";
        }

        return promise is null ? kept : $"{kept}; append-only {TopicPromise.TermOf(promise)}";
    }

    public static string RetentionOf(DirectoryTopic topic) => Join(
        "everything",
        topic.RetainAge is { } age ? Duration(age) : null,
        topic.RetainBytes is { } bytes ? Amounts.Size(bytes) : null,
        topic.RetainHistoryAge is { } history ? $"history {Duration(history)}" : null);

    public static string RatesOf(ClientEntry client) => Join(
        "no limit",
        client.MessagesPerSecond is { } messages ? $"{Amounts.Number(messages)} messages/s" : null,
        client.BytesPerSecond is { } bytes ? $"{Amounts.Size(bytes)}/s" : null);

    private static string Duration(TimeSpan time) =>
        time.Ticks % TimeSpan.TicksPerDay != 0 && time.Ticks % TimeSpan.TicksPerHour == 0
            ? $"{(long)time.TotalHours}h"
            : ClusterFileWriter.Duration(time)!;

    private static string Join(string ifEmpty, params string?[] parts) => List(parts.OfType<string>(), ifEmpty);
}
