using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Dashboard.Answers;

/// <summary>The two lists have the same length.</summary>
internal sealed record MessagesAnswer(IEnumerable<MessageRow> Messages, IEnumerable<StoredTime?> Stored, bool IsOrdered) : Answer;

internal sealed record SearchAnswer(
    IEnumerable<MessageRow> Messages,
    IEnumerable<StoredTime?> Stored,
    bool IsOrdered,
    int Searched,
    int Matches,
    int Opaque,
    long Unread,
    string? Next) : Answer;

internal sealed record MessageRow(
    string Topic,
    string Position,
    string Publisher,
    string PublisherKey,
    string Subject,
    string Key,
    string? Id,
    IEnumerable<string> Headers,
    DateTimeOffset? Sent,
    int Bytes,
    string Payload,
    string? Note,
    IEnumerable<int> Signers,
    string CertifiedBatch,
    string CertifiedDigest,
    [property: JsonIgnore(Condition = WhenWritingNull)] int? Neighbours = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] SearchMatch? Found = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? OrderPosition = null);

internal sealed record SearchMatch(string Field, string Excerpt);
