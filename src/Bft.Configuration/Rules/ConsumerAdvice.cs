using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>U1: compares what a consumer needs with what a topic's owner has set, and words the command that mends it.</summary>
internal static class ConsumerAdvice
{
    /// <summary>Returns sentences with the command that helps, if retention can delete what a consumer needs.</summary>
    public static string? WhyAtRisk(this TopicRules rules, string consumer, IReadOnlyList<string>? subjects = null) => rules.IsAtRisk(consumer)
        ? PlainText.Escape(
            $"The retention of '{rules.Topic}' can delete messages that {consumer} has not finished. "
            + rules.HowToKeepFor(consumer, subjects ?? []))
        : null;

    /// <summary>A topic with named consumers deletes what those have finished, even without a limit.</summary>
    public static bool IsAtRisk(this TopicRules rules, string consumer) =>
        rules.Policy is { RetainBytes: not null } or { RetainAge: not null } or { UntilDone: [_, ..] }
        && !BuiltInTopics.Includes(rules.Topic.Name) && !rules.Consumers.Contains(consumer, StringComparer.Ordinal);

    /// <summary>Returns a topic's consumers as <c>--until-done</c> takes them.</summary>
    public static string[] UntilDoneWords(this TopicRules rules) => TopicSubjects.WordsOf(rules.Consumers, rules.Subjects);

    /// <summary>Returns the sentence that says how a topic comes to keep its messages for a consumer with these subjects.</summary>
    public static string HowToKeepFor(this TopicRules rules, string consumer, IReadOnlyList<string> patterns)
    {
        ClusterRules cluster = rules.Cluster;
        string entry = rules.Entry!.Name;
        IEnumerable<string> consumers = rules.Consumers.Union([consumer], StringComparer.Ordinal);
        GroupSubject[] subjects =
        [
            .. rules.Subjects.Where(one => one.Consumer != consumer),
            .. patterns.Select(pattern => new GroupSubject(consumer, pattern)),
        ];
        string verb = rules.Source == PolicySource.Directory && entry == rules.Topic.Name ? "edit" : "add";
        string words = ShellWord.Of(string.Join(',', TopicSubjects.WordsOf(consumers, subjects)));
        string commands = $"`bft topic {verb} {ShellWord.Of(rules.Topic.Name)} --until-done {words}`";
        if (cluster.Directory.IsUsed && TopicConsumers.IsGroup(consumer) && !cluster.HasConsumer(consumer))
        {
            // A group that nobody has added has its members from the entry "*", and they must stay members.
            string members = ShellWord.Of(string.Join(',', cluster.Of(new Topic(consumer)).Entry?.Publishers ?? []));
            commands = $"`bft group add {ShellWord.Of(consumer[BuiltInTopics.Progress.Length..])} --members {members}` and then {commands}";
        }

        return !cluster.Directory.IsUsed || (rules.Source == PolicySource.File && entry != "*")
            ? $"Take the retention out of the entry '{entry}' in every cluster.yaml, or move the topic to the directory and run {commands}."
            : $"An admin mends that with {commands}.";
    }
}
