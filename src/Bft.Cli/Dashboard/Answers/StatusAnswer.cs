namespace Bft.Cli.Dashboard.Answers;

internal sealed record StatusAnswer(
    string Name,
    string Id,
    string Identity,
    int Quorum,
    long Epoch,
    IEnumerable<WitnessRow> Witnesses,
    IEnumerable<LoadSample> Samples,
    IEnumerable<ShareRow> Shares) : Answer;

internal sealed record ShareRow(string Title, long UsedBytes, long LimitBytes, string Percent, bool IsHalfUsed);

internal sealed record WitnessRow(
    int Index,
    string Address,
    string? Operator,
    string State,
    string? Release,
    string? Text,
    long? Behind,
    long? JournalBytes,
    IEnumerable<int> Peers);

internal sealed record LoadSample(long Time, double? Rate, double? Latency, double? Queue);

internal sealed record FindingsAnswer(IEnumerable<FindingRow> Findings) : Answer;

internal sealed record FindingRow(string Kind, string Problem, string Advice);
