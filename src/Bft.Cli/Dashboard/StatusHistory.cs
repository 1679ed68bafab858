using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Monitoring;
using Bft.Client;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Cli.Dashboard;

/// <summary>Asks the witnesses for their status every second, and keeps a few minutes of figures for the plots.</summary>
/// <remarks>It begins when a page asks, and pauses when none has asked for as long as the plots reach back.</remarks>
internal sealed class StatusHistory(BftClient client, TimeProvider time) : IAsyncDisposable
{
    private const int SamplesMax = 180;

    private readonly CancellationTokenSource _ending = new();
    private readonly Lock _lock = new();
    private TaskCompletionSource _answered = new();
    private Task _asking = Task.CompletedTask;
    private int _roundsLeft;
    private volatile WitnessHealth[] _answers = [];
    private volatile LoadSample[] _samples = []; // bound: SamplesMax

    /// <summary>A witness that is silent for this long is shown as down.</summary>
    public static TimeSpan AnswerTime { get; } = TimeSpan.FromSeconds(3);

    private CommitteeSize Size => client.Cluster.Committee.Size;

    public async Task<StatusAnswer> NowAsync(CancellationToken cancellationToken)
    {
        StatusConsensus agreed = await AgreedAsync(cancellationToken);
        return new StatusAnswer(
            Name: client.Cluster.Genesis.Name,
            Id: client.Cluster.Genesis.Cluster.ToString(),
            Identity: client.Cluster.NameOf(client.Identity) ?? client.Identity.ToString(),
            Quorum: Size.Quorum,
            Epoch: client.Cluster.Committee.Epoch.Value,
            Witnesses: _answers.Select(answer => new WitnessRow(
                Index: answer.Witness.Value,
                Address: client.Cluster.EntryOf(answer.Witness)!.Address.Authority,
                Operator: client.Cluster.EntryOf(answer.Witness)!.Operator is { } name ? PlainText.Escape(name) : null,
                State: answer.Status is { } status ? StatusView.StateOf(status) : answer.IsRefusal ? "refused" : "down",
                Release: answer.Status is null ? null : StatusView.ReleaseOf(answer.Status),
                Text: answer.Status?.Text ?? answer.Problem,
                Behind: answer.Status?.Load.BehindBatches,
                JournalBytes: answer.Status?.JournalBytes,
                Peers: (answer.Status?.Peers ?? []).Where(peer => peer.IsConnected).Select(peer => peer.Witness.Value))),
            Samples: _samples,
            Shares: agreed.Shares.Select(use =>
                new ShareRow(ShareNames.TitleOf(use), use.UsedBytes, use.LimitBytes, ShareNames.PercentOf(use), use.IsHalfUsed)));
    }

    public async Task<StatusConsensus> AgreedAsync(CancellationToken cancellationToken)
    {
        await KeepAsking().WaitAsync(cancellationToken);
        return new StatusConsensus(_answers.Select(answer => answer.Status), Size);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await _asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    /// <summary>Returns a task that completes when the answers are recent, or none will come.</summary>
    private Task<Task> KeepAsking()
    {
        lock (_lock)
        {
            if (_roundsLeft == 0 && !_ending.IsCancellationRequested)
            {
                TaskCompletionSource answered = new(TaskCreationOptions.RunContinuationsAsynchronously);
                CancellationToken ending = _ending.Token;
                _answered = answered;
                _asking = Task.Run(() => AskAsync(answered, ending), CancellationToken.None);
            }

            _roundsLeft = SamplesMax;
            return Task.WhenAny(_answered.Task, _asking);
        }
    }

    private bool HasRoundLeft()
    {
        lock (_lock)
        {
            return --_roundsLeft > 0;
        }
    }

    private async Task AskAsync(TaskCompletionSource answered, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(1), time);
        long before = 0;
        _answers = [];
        _samples = [];
        do
        {
            long now = time.GetTimestamp();
            WitnessHealth[] answers = await client.GetBriefStatusAsync(cancellationToken);
            if (_answers.Length > 0)
            {
                _samples = [.. _samples.TakeLast(SamplesMax - 1), SampleOf(_answers, answers, time.GetElapsedTime(before, now))];
            }

            (_answers, before) = (answers, now);
            answered.TrySetResult();
        }
        while (HasRoundLeft() && await timer.WaitForNextTickAsync(cancellationToken));
    }

    /// <summary>Each figure is the highest that f + 1 witnesses claim, so one liar cannot inflate it.</summary>
    private LoadSample SampleOf(WitnessHealth[] before, WitnessHealth[] after, TimeSpan between)
    {
        (LoadCounts Before, LoadCounts After)[] pairs =
        [
            .. before.Zip(after, (first, second) => (First: first.Status, Second: second.Status))
                .Where(pair => pair is { First: not null, Second: not null } && pair.First.Run == pair.Second.Run)
                .Select(pair => (pair.First!.Load, pair.Second!.Load)),
        ];
        return new LoadSample(
            time.WallMs,
            Size.HighestCredible(pairs.Select(pair => (double?)Math.Max(0, pair.After.RecordedMessages - pair.Before.RecordedMessages) / between.TotalSeconds)),
            Size.HighestCredible(pairs.Where(pair => pair.After.TimedBatches > pair.Before.TimedBatches).Select(pair =>
                (double?)Math.Max(0, pair.After.CertificationMicroseconds - pair.Before.CertificationMicroseconds)
                / (pair.After.TimedBatches - pair.Before.TimedBatches) / 1000)),
            Size.HighestCredible(pairs.Select(pair => (double?)pair.After.QueueLength)));
    }
}
