using System.Diagnostics;
using System.Text.Json.Nodes;
using Bft.Cli.Commands;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Cli.Dashboard;

/// <summary>Asks the witnesses for their status every second, and keeps a few minutes of figures for the plots.</summary>
internal sealed class StatusHistory : IAsyncDisposable
{
    private const int SamplesMax = 180;

    private readonly BftClient _client;
    private readonly CancellationTokenSource _ending = new();
    private readonly TaskCompletionSource _answered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _asking;
    private volatile WitnessHealth[] _answers = [];
    private volatile Sample[] _samples = []; // bound: SamplesMax

    public StatusHistory(BftClient client)
    {
        _client = client;
        _asking = AskAsync(_ending.Token);
    }

    /// <summary>A witness that is silent for this long is shown as down.</summary>
    public static TimeSpan AnswerTime { get; } = TimeSpan.FromSeconds(3);

    private CommitteeSize Size => _client.Cluster.Committee.Size;

    public async Task<JsonObject> NowAsync(CancellationToken cancellationToken)
    {
        await _answered.Task.WaitAsync(cancellationToken);
        return new JsonObject
        {
            ["name"] = _client.Cluster.Genesis.Name,
            ["id"] = _client.Cluster.Genesis.Cluster.ToString(),
            ["identity"] = _client.Cluster.NameOf(_client.Identity) ?? _client.Identity.ToString(),
            ["quorum"] = Size.Quorum,
            ["epoch"] = _client.Cluster.Committee.Epoch.Value,
            ["witnesses"] = _answers.Select(answer => new JsonObject
            {
                ["index"] = answer.Witness.Value,
                ["address"] = _client.Cluster.EntryOf(answer.Witness)!.Address.Authority,
                ["operator"] = _client.Cluster.EntryOf(answer.Witness)!.Operator is { } name ? PlainText.Escape(name) : null,
                ["state"] = answer.Status is { } status ? StatusView.StateOf(status) : answer.IsRefusal ? "refused" : "down",
                ["text"] = answer.Status?.Text ?? answer.Problem,
                ["behind"] = answer.Status?.Load.BehindBatches,
                ["journalBytes"] = answer.Status?.JournalBytes,
                ["peers"] = (answer.Status?.Peers ?? []).Where(peer => peer.IsConnected)
                    .Select(peer => (int)peer.Witness.Value).ToJson(),
            }).ToJson(),
            ["samples"] = _samples.Select(sample => new JsonObject
            {
                ["time"] = sample.Time,
                ["rate"] = sample.Rate,
                ["latency"] = sample.Latency,
                ["queue"] = sample.Queue,
            }).ToJson(),
        };
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await _asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A request that still waits for the first answers must end too.
        _answered.TrySetResult();
        _ending.Dispose();
    }

    private async Task AskAsync(CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(1));
        long before = 0;
        do
        {
            long now = Stopwatch.GetTimestamp();
            WitnessHealth[] answers = await _client.GetBriefStatusAsync(cancellationToken);
            if (_answers.Length > 0)
            {
                _samples = [.. _samples.TakeLast(SamplesMax - 1), SampleOf(_answers, answers, Stopwatch.GetElapsedTime(before, now))];
            }

            (_answers, before) = (answers, now);
            _answered.TrySetResult();
        }
        while (await timer.WaitForNextTickAsync(cancellationToken));
    }

    /// <summary>Each figure is the highest that f + 1 witnesses claim, so one liar cannot inflate it.</summary>
    private Sample SampleOf(WitnessHealth[] before, WitnessHealth[] after, TimeSpan between)
    {
        (LoadCounts Before, LoadCounts After)[] pairs =
        [
            .. before.Zip(after, (first, second) => (First: first.Status, Second: second.Status))
                .Where(pair => pair is { First: not null, Second: not null } && pair.First.Run == pair.Second.Run)
                .Select(pair => (pair.First!.Load, pair.Second!.Load)),
        ];
        return new Sample(
            DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(),
            Size.HighestCredible(pairs.Select(pair => (double?)Math.Max(0, pair.After.RecordedMessages - pair.Before.RecordedMessages) / between.TotalSeconds)),
            Size.HighestCredible(pairs.Where(pair => pair.After.TimedBatches > pair.Before.TimedBatches).Select(pair =>
                (double?)Math.Max(0, pair.After.CertificationMicroseconds - pair.Before.CertificationMicroseconds)
                / (pair.After.TimedBatches - pair.Before.TimedBatches) / 1000)),
            Size.HighestCredible(pairs.Select(pair => (double?)pair.After.QueueLength)));
    }

    private sealed record Sample(long Time, double? Rate, double? Latency, double? Queue);
}
