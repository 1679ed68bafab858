using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>U1: compares what a consumer needs with what a topic's owner has set, and words the command that mends it.</summary>
internal static class ConsumerRules
{
    /// <summary>Returns the subjects that the owner has given to the groups for which a topic keeps its messages.</summary>
    public static IReadOnlyList<GroupSubject> SubjectsIn(this ClusterFile cluster, Topic topic)
    {
        if (cluster.PolicyFor(topic) is not { UntilDone: [_, ..] consumers } policy)
        {
            return [];
        }

        OrganisationEntries? entries = cluster.Directory.EntriesOf(cluster.Directory.OwnerOf(topic)?.Name);
        return [.. (entries?.SubjectsOf(policy.Pattern) ?? []).Where(one => consumers.Contains(one.Consumer, StringComparer.Ordinal))];
    }

    /// <summary>Returns a topic's consumers as <c>--until-done</c> takes them.</summary>
    public static string[] UntilDoneWords(this ClusterFile cluster, Topic topic) =>
        TopicSubjects.WordsOf(cluster.PolicyFor(topic)?.UntilDone ?? [], cluster.SubjectsIn(topic));

    /// <summary>Returns the sentence that says how a topic comes to keep its messages for a consumer with these subjects.</summary>
    public static string HowToKeepFor(this ClusterFile cluster, Topic topic, string consumer, IReadOnlyList<string> patterns)
    {
        string entry = cluster.EntryFor(topic, out PolicySource source)!.Name;
        IEnumerable<string> consumers = cluster.PolicyFor(topic)!.UntilDone.Union([consumer], StringComparer.Ordinal);
        GroupSubject[] subjects =
        [
            .. cluster.SubjectsIn(topic).Where(one => one.Consumer != consumer),
            .. patterns.Select(pattern => new GroupSubject(consumer, pattern)),
        ];
        string verb = source == PolicySource.Directory && entry == topic.Name ? "edit" : "add";
        string words = ShellWord.Of(string.Join(',', TopicSubjects.WordsOf(consumers, subjects)));
        string commands = $"`bft topic {verb} {ShellWord.Of(topic.Name)} --until-done {words}`";
        if (cluster.Directory.IsUsed && TopicConsumers.IsGroup(consumer) && !cluster.HasConsumer(consumer))
        {
            // A group that nobody has added has its members from the entry "*", and they must stay members.
            string members = ShellWord.Of(string.Join(',', cluster.EntryFor(new Topic(consumer), out _)?.Publishers ?? []));
            commands = $"`bft group add {ShellWord.Of(consumer[BuiltInTopics.Progress.Length..])} --members {members}` and then {commands}";
        }

        return !cluster.Directory.IsUsed || (source == PolicySource.File && entry != "*")
            ? $"Take the retention out of the entry '{entry}' in every cluster.yaml, or move the topic to the directory and run {commands}."
            : $"An admin mends that with {commands}.";
    }
}
