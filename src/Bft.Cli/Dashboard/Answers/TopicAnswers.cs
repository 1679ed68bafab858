namespace Bft.Cli.Dashboard.Answers;

internal sealed record TopicsAnswer(string? Next, int Own, bool HasMoreOwn, IEnumerable<TopicRow> Topics) : Answer;

internal sealed record TopicAnswer(
    bool MayRead,
    TopicRow? Figures,
    EntryRow Entry,
    string Source,
    string Keeps,
    bool IsOrdered,
    string? WhyStalled,
    int StreamCount,
    IEnumerable<TopicStreamRow> Streams) : Answer;

internal sealed record TopicRow(
    string Name,
    string Shown,
    bool IsOwn,
    long Publishers,
    long Messages,
    long Bytes,
    bool IsEstimate,
    double? Rate,
    string Policy,
    IEnumerable<string> Holds,
    double AgeSeconds,
    IEnumerable<ReaderRow> Readers);

internal sealed record ReaderRow(string Kind, string Name, string ExactName, long? Lag);

internal sealed record TopicStreamRow(
    string Id, string Publisher, ulong Start, ulong End, long Messages, bool IsEstimate, double? OldestSeconds);
