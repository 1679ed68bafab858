using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Dashboard.Answers;

internal sealed record QueuesAnswer(IEnumerable<QueueAnswer> Queues, IEnumerable<string> Remarks, bool HasMore) : Answer;

/// <summary>Only the queue's own page has the age and the remarks of its gateway's report.</summary>
internal sealed record QueueAnswer(
    string Gateway,
    string State,
    string Vhost,
    string Name,
    ExactQueueName Exact,
    bool IsDurable,
    long Ready,
    long Unacked,
    long Consumers,
    [property: JsonIgnore(Condition = WhenWritingNull)] double? AgeSeconds = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] IEnumerable<string>? Remarks = null) : Answer;

internal sealed record ExactQueueName(string Queue, string Vhost, string Gateway);
