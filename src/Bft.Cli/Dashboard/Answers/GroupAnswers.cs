using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Dashboard.Answers;

internal sealed record GroupsAnswer(bool HasMore, IEnumerable<GroupAnswer> Groups) : Answer;

/// <summary>Only the group's own page says who is allowed to work in it.</summary>
internal sealed record GroupAnswer(
    string Name,
    string Shown,
    string? Problem,
    bool MayLackTopics,
    IEnumerable<GroupTopicRow> Topics,
    [property: JsonIgnore(Condition = WhenWritingNull)] IEnumerable<string>? Allowed = null) : Answer;

internal sealed record GroupTopicRow(
    string ExactName,
    string Name,
    bool IsProgressLost,
    bool IsExact,
    long Open,
    long Running,
    long Delayed,
    long? DeadLetters,
    double? OldestSeconds,
    IEnumerable<string> Failing,
    IEnumerable<MemberRow> Members);

internal sealed record MemberRow(string Name, string? Client, string State, long Jobs, bool Leader, double AgeSeconds);

internal sealed record DeadLettersAnswer(int Count, int Page, int Pages, IEnumerable<string> Warnings, IEnumerable<DeadLetterRow> Letters) : Answer;

/// <summary>Each field is a name and a text.</summary>
internal sealed record DeadLetterAnswer(IEnumerable<string[]> Fields, string? Payload) : Answer;

internal sealed record DeadLetterRow(
    string Id, string Topic, string ExactTopic, string? Client, string Sender, long Deliveries, string Job, string Reason);
