namespace Bft.Cli.Dashboard.Answers;

internal sealed record StatusAnswer(
    string Name,
    string Id,
    string Identity,
    int Quorum,
    long Epoch,
    IEnumerable<WitnessRow> Witnesses,
    IEnumerable<LoadSample> Samples,
    IEnumerable<ShareRow> Shares,
    IEnumerable<StalledOrderRow> StalledOrders) : Answer;

internal sealed record ShareRow(string Title, long UsedBytes, long LimitBytes, string Percent, string? Warning);

internal sealed record StalledOrderRow(string Topic, string Shown, long Seconds);

internal sealed record WitnessRow(
    int Index,
    string Address,
    string? Operator,
    string State,
    string? Text,
    long? Behind,
    long? JournalBytes,
    IEnumerable<int> Peers);

internal sealed record LoadSample(long Time, double? Rate, double? Latency, double? Queue);
