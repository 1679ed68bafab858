using System.Text.Json.Serialization;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Groups;

/// <summary>A group in one of its topics. The counts of jobs are null if its progress is lost.</summary>
internal sealed record GroupEvent(
    string Group,
    string Topic,
    bool ProgressLost,
    long? Open,
    long? Running,
    long? Delayed,
    string? Oldest,
    long? DeadLetters,
    bool Estimated,
    IEnumerable<FailingJobJson> Failing,
    IEnumerable<GroupMemberJson> Members) : JsonEvent("group");

internal sealed record FailingJobJson(string Position, int Failures, DateTime? NextTry);

/// <summary>The last field is always false. It stays because the names of fields are stable.</summary>
internal sealed record GroupMemberJson(
    string Publisher,
    string? Name,
    string Id,
    bool Leader,
    string State,
    DateTime LastHeard,
    long Jobs,
    bool OldVersion = false);

internal sealed record GroupResetEvent(
    string Group, string Topic, bool Applied, long Repeated, long Skipped, long Open, bool Estimated, bool ProgressLost)
    : JsonEvent("groupReset");

/// <summary>Names a dead letter by its id and by the position of its job.</summary>
internal sealed record DeadLetterNameJson(string Group, string Id, string Topic, string Stream, ulong Sequence, int Position)
    : JsonPart
{
    public static DeadLetterNameJson Of(string group, DeadLetter letter)
    {
        MessagePosition job = letter.JobPosition;
        return new(group, letter.Id, letter.Topic.Name, job.Stream.ToString(), job.Sequence.Value, job.Index);
    }
}

/// <summary>The events retried and dropped.</summary>
internal sealed record DeadLetterHandledEvent(string Event, [property: JsonIgnore] DeadLetterNameJson Subject) : JsonEvent(Event)
{
    internal override JsonPart?[] Parts => [Subject];
}

/// <summary>Only `bft dead show` gives the details.</summary>
internal sealed record DeadLetterEvent(
    [property: JsonIgnore] DeadLetterNameJson Subject,
    string Publisher,
    string? Name,
    long Deliveries,
    string Reason,
    string Preview,
    string Letter,
    bool FromMember,
    [property: JsonIgnore] DeadLetterDetailsJson? Details) : JsonEvent("deadLetter")
{
    internal override JsonPart?[] Parts => [Subject, this, Details];
}

internal sealed record DeadLetterDetailsJson(
    string? NotRetryable,
    bool Large,
    [property: JsonIgnore(Condition = WhenWritingNull)] ContentJson? Job) : JsonPart;
