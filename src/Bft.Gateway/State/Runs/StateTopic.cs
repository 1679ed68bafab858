using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire.Dialing;

namespace Bft.Gateway;

/// <summary>Runs a <see cref="RunRole"/> over the gateway's own topic: it searches, reads and writes for it.</summary>
/// <remarks>Its methods take the state's lock. <see cref="Role"/> and <see cref="Store"/> expect that.</remarks>
internal sealed class StateTopic : IOwnTopic
{
    /// <summary>The topic must hold a snapshot, as many bytes of changes, and the next snapshot, with room to spare.</summary>
    public const int TopicBytesPerStateByte = 4;

    private const int PartBytesMax = 512 * 1024;
    private static readonly ValueKind<ulong> EraKind = new("era", StateJson.Default.UInt64);
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(8);

    /// <summary>The follower usually has what a search has found within this time, which saves a subscription.</summary>
    private static readonly TimeSpan FollowerWait = TimeSpan.FromMilliseconds(100);

    private readonly BftClient _client;
    private readonly Monitoring _monitoring;
    private readonly TimeProvider _time;
    private readonly StateReader _reader;
    private readonly Signal _read = new();
    private readonly TaskCompletionSource _olderRunsOver = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<string> _displaced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _over = new();
    private readonly CancellationToken _restored;
    private readonly Task _running;
    private LastRun? _lastRun;
    private bool _wasActivated;
    private int _sentParts;

    /// <summary>Begins a run.</summary>
    /// <param name="client">The gateway's key.</param>
    /// <param name="monitoring">The log.</param>
    /// <param name="time">The clock.</param>
    /// <param name="place">G2: a number that no other living process has, and that the next one in its folder gets too.</param>
    /// <param name="isStandby">Whether it waits while another process is active.</param>
    /// <param name="lastRun">What an earlier run of this process could not save.</param>
    public StateTopic(BftClient client, Monitoring monitoring, TimeProvider time, long place, bool isStandby, LastRun? lastRun)
    {
        _client = client;
        _monitoring = monitoring;
        _time = time;
        _lastRun = lastRun;
        IsStandby = isStandby;
        _restored = _client.NextRestore;
        Topic = TopicOf(_client, BuiltInTopics.Gateway);
        _reader = new StateReader(_client, Topic);
        Store = new TopicStore(StateLock, monitoring.Log) { BytesMax = BytesMaxOf(_client.Cluster.PolicyFor(Topic)) };
        long random = RunId.RandomOf(place, Random.Shared.NextInt64());
        Role = new RunRole(Store, Topic, isStandby, random) { ClaimsAtOnce = !isStandby };
        _running = RunAsync(_over.Token);
    }

    public Topic Topic { get; }

    public TopicStore Store { get; }

    public RunRole Role { get; }

    public StateLock StateLock { get; } = new();

    public Cursor? BeforeSnapshot => Role.BeforeSnapshot;

    public RunId Run => Role.Id;

    public bool IsStandby { get; }

    public bool IsDisplaced => _displaced.Task.IsCompleted;

    public Signal Advanced { get; } = new();

    public static Topic TopicOf(BftClient client, string prefix) => new($"{prefix}{client.Cluster.NameOf(client.Identity)}");

    /// <summary>Returns what repeats a call about a gateway's own topic, and logs its failures.</summary>
    public static Retry RetryFor(Topic topic, Monitoring monitoring, TimeProvider time) => new(Backoff.Background, time)
    {
        When = Failures.IsTransient,
        OnFailed = error => monitoring.OnStateTopicFailed(topic, error.Message),
    };

    public static long BytesMaxOf(TopicPolicy? policy) => GatewayState.NeededBytesMax(policy) / TopicBytesPerStateByte;

    public async Task<bool> TakeOverAsync(CancellationToken cancellationToken)
    {
        Task decided = Task.WhenAny(_loaded.Task, _displaced.Task, _running).WaitAsync(cancellationToken);
        await decided.WaitAsync(QuietWait, _time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!decided.IsCompleted && StateLock.Locked(() => Role.Phase) is RunPhase.Starting or RunPhase.Claiming && Role.ClaimsAtOnce)
        {
            _monitoring.Log.WaitingForState(Topic.Name);
        }

        await decided.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ThrowIfEndedAsync(cancellationToken);
        return !cancellationToken.IsCancellationRequested;
    }

    public void Activate()
    {
        NoteRestore();
        _lastRun = null;
        _wasActivated = true;
        Role.Activate();
    }

    public LastRun? LeaveToNextRun() => _wasActivated && !Role.IsSuperseded ? StateLock.Locked(() => new LastRun(Role.Id, Store)) : _lastRun;

    public async Task WatchAsync(CancellationToken cancellationToken)
    {
        await ((Task)Task.WhenAny(_displaced.Task, _running).WaitAsync(cancellationToken))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ThrowIfEndedAsync(cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await _over.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _over.Dispose();
    }

    public async Task StopAsync()
    {
        bool isActive;
        using (StateLock.Enter())
        {
            isActive = Role.Phase == RunPhase.Active;
            Role.Stop();
        }

        // A large snapshot takes long, so the wait lasts while its parts leave.
        int before;
        do
        {
            before = Volatile.Read(ref _sentParts);
            await _ended.Task.WaitAsync(RunLifetime.StopWait, _time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (!_ended.Task.IsCompleted && Volatile.Read(ref _sentParts) - before > 1);

        if (isActive && !StateLock.Locked(() => Role.IsSaved))
        {
            _monitoring.Log.LastCommitFailed(Topic.Name);
        }
    }

    public Fence TakeFence() => Role.Mark(_time.Moment);

    public bool IsSafe(Fence fence) => Role.IsSafe(fence);

    public Task WhenCommittedAsync(CancellationToken cancellationToken)
    {
        long requested = StateLock.Locked(() => Store.Requested);
        return StateLock.WaitUntilAsync(Advanced, () => Store.Committed >= requested, cancellationToken);
    }

    public Task WhenSafeAsync(CancellationToken cancellationToken)
    {
        Fence fence = StateLock.Locked(TakeFence);
        return StateLock.WaitUntilAsync(Advanced, () => Role.IsSafe(fence), cancellationToken);
    }

    public async ValueTask<bool> IsStillActiveAsync(CancellationToken cancellationToken)
    {
        Moment now = _time.Moment;
        bool isCovered = false;
        await StateLock.WaitUntilAsync(
            Advanced, () => (isCovered = Role.Covers(Role.Mark(now).At)) || Role.IsOver || _ended.Task.IsCompleted, cancellationToken);
        return isCovered;
    }

    /// <summary>A start without the state would lose sessions and queues without a word, so the operator has to ask for that.</summary>
    public static GatewayException Unusable(Topic topic, FormatException cause) => new(
        $"the gateway cannot use its state in the topic '{topic}'. {cause.Message} To start without it, "
        + "and give up its sessions and all queued messages, "
        + $"run `bft topic purge {topic}`, or give the gateway a key with another name.",
        cause);

    /// <summary>A process that has not run through a restore cannot know which sessions have lost something, so it says that.</summary>
    private void NoteRestore()
    {
        ulong era = _client.Cluster.Committee.CounterAt(0);
        ulong saved = 0;
        Store.Load(EraKind, (_, value) => saved = value);
        if (saved < era)
        {
            Store.Put(EraKind, "", era);
            if (_lastRun is null && Store.JsonBytes > 0)
            {
                _monitoring.Log.StateFromBackup(Topic.Name);
            }
        }
    }

    private async Task ThrowIfEndedAsync(CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return;
        }

        if (_running.IsFaulted)
        {
            await _running;
        }

        if (_displaced.Task.IsCompleted)
        {
            throw new RunEndedException(await _displaced.Task);
        }
    }

    /// <summary>Runs until the role has ended, or the token is cancelled.</summary>
    private async Task RunAsync(CancellationToken cancellationToken)
    {
        // The state has a publisher of its own, because its records must not wait for a turn among the clients' topics.
        // A stream that another process has used would mix the order of the runs, on which the reader relies.
        await using PublisherPool publisher = new(_client, GatewayOptions.Publishing with { ReuseStreams = false }, publishersMax: 1);
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using ITimer timer = _time.SetEvery(Timeout.InfiniteTimeSpan, Store.Wanted);
        await using CancellationTokenRegistration restore = _restored.Register(Store.Wanted.Set);
        List<Task> calls = [];
        try
        {
            for (RunPhase phase = RunPhase.Starting; phase != RunPhase.Ended;)
            {
                await ThrowIfFailedAsync(calls);
                RunPhase before = phase;
                RunEffects effects = Advance(timer, out phase);
                if (effects.Search)
                {
                    Start(token => SearchAsync(isFirst: before == RunPhase.Starting && phase == before, token));
                }

                if (effects.Write is { } record)
                {
                    calls.Add(Task.Run(() => WriteAsync(publisher, record, over.Token), CancellationToken.None));
                }

                if (phase != before)
                {
                    OnPhaseChanged(before, phase, Start);
                }

                await (phase == RunPhase.Ended ? ValueTask.CompletedTask : Store.Wanted.WaitAsync(over.Token));
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The host has given up waiting for the last commit.
        }
        finally
        {
            using (StateLock.Enter())
            {
                Store.Close("The gateway is no longer the active one.");
                _ended.SetResult();
            }

            Advanced.Set();
            await over.CancelAsync();
            await Task.WhenAll(calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void Start(Func<CancellationToken, Task> call) => calls.Add(Task.Run(() => RetryAsync(call, over.Token), CancellationToken.None));
    }

    private async Task ThrowIfFailedAsync(List<Task> calls)
    {
        if (_restored.IsCancellationRequested)
        {
            // B5: the run's claim and records may be lost, so only a new run can go on.
            throw new RunEndedException("the cluster was restored from backups") { IsRestore = true };
        }

        foreach (Task ended in calls.FindAll(call => call.IsCompleted))
        {
            calls.Remove(ended);
            await ended;
        }
    }

    private RunEffects Advance(ITimer timer, out RunPhase phase)
    {
        using (StateLock.Enter())
        {
            Store.BytesMax = BytesMaxOf(_client.Cluster.PolicyFor(Topic));
            RunEffects effects = Role.Advance(_time.Moment);
            phase = Role.Phase;
            timer.Change(Polling.PauseFor(TimeSpan.FromMilliseconds(Role.PauseMs), _time), Timeout.InfiniteTimeSpan);
            if (Role.IsSuperseded || Role.IsCutOff)
            {
                _displaced.TrySetResult(
                    Role.IsSuperseded ? "another process has taken over" : "it has not reached the witnesses for 5 s");
            }

            if (effects.HasNews)
            {
                Advanced.Set();
            }

            return effects;
        }
    }

    private void OnPhaseChanged(RunPhase before, RunPhase phase, Action<Func<CancellationToken, Task>> start)
    {
        if (before == RunPhase.Starting)
        {
            start(token => ReadAsync(Position(), end: null, token));
        }

        if (phase == RunPhase.Waiting)
        {
            _monitoring.Log.WaitingAsStandby();
        }
        else if (phase == RunPhase.Claiming)
        {
            start(LoadAsync);
            if (!Role.ClaimsAtOnce)
            {
                _monitoring.Log.TakingOver();
            }
        }
        else if (phase == RunPhase.Loading)
        {
            _olderRunsOver.SetResult();
        }
    }

    private Cursor Position() => StateLock.Locked(Role.Position.Copy);

    /// <summary>Passes an input to the role, and wakes the loop.</summary>
    private void Tell(Action<Moment> input)
    {
        using (StateLock.Enter())
        {
            input(_time.Moment);
        }

        Store.Wanted.Set();
    }

    /// <summary>The first search reads only the last batch of each stream, which names that stream's newest run.</summary>
    private async Task SearchAsync(bool isFirst, CancellationToken cancellationToken)
    {
        Cursor end = await _reader.FindEndAsync(cancellationToken);
        if (!isFirst)
        {
            using CancellationTokenSource limit = _time.StartTimeout(FollowerWait, cancellationToken);
            await StateLock.WaitUntilAsync(_read, () => Role.Position.Covers(end), limit.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Cursor start = isFirst ? StateReader.Before(end, _ => 1) : Position();
        if (!start.Covers(end))
        {
            await ReadAsync(start, end, cancellationToken);
        }

        Tell(now =>
        {
            Role.Position.Raise(start);
            Role.OnSearched(now);
        });
    }

    private async Task ReadAsync(Cursor start, Cursor? end, CancellationToken cancellationToken)
    {
        await foreach (TopicEvent next in _reader.ReadAsync(start, end, cancellationToken))
        {
            if (next.Batch is { } batch)
            {
                List<StateRecord> records = _reader.RecordsOf(batch);
                Tell(now => Role.OnBatch(new Slot(batch.Header.Id, batch.Sequence), records, now));
            }
            else if (next.Purge is not null && end is null)
            {
                Tell(_ => Role.OnPurged());
            }

            foreach (SlotsSkipped gap in next.Gaps)
            {
                Tell(_ => Role.OnPassed(gap.Stream, gap.Floor));
            }

            _read.Set();
        }
    }

    private async Task LoadAsync(CancellationToken cancellationToken)
    {
        StateHistory history = await _reader.LoadAsync(_olderRunsOver.Task, cancellationToken);
        Dictionary<string, byte[]> values = LastRun.Continue(_lastRun, history);
        Tell(_ => Store.Restore(values));
        _loaded.SetResult();
    }

    private async Task WriteAsync(PublisherPool publisher, OutgoingRecord record, CancellationToken cancellationToken)
    {
        bool isCertified = false;
        try
        {
            List<Task> certified = [];
            foreach (byte[] part in record.Head.Encode(record.Values, Math.Min(PartBytesMax, _client.Cluster.Limits.MessageBytesMax / 2)))
            {
                // B5: a record builds on those that the restore has lost.
                _restored.ThrowIfCancellationRequested();
                certified.Add((await publisher.EnqueueAsync(
                    Topic, new(part) { Subject = StateReader.Subject }, cancellationToken)).Certified);
                Interlocked.Increment(ref _sentParts);
            }

            await Task.WhenAll(certified).WaitAsync(cancellationToken);
            isCertified = true;
        }
        catch (Exception error) when (error.IsTransient())
        {
            _monitoring.OnStateTopicFailed(Topic, error.Message);

            // The role does not repeat a lost record, but writes another as soon as it hears of the loss.
            await _time.PauseAsync(Backoff.Background.DelayAfter(retries: 1), cancellationToken);
        }

        Tell(now => Role.OnWritten(isCertified, now));
    }

    private async Task RetryAsync(Func<CancellationToken, Task> call, CancellationToken cancellationToken)
    {
        try
        {
            await RetryFor(Topic, _monitoring, _time).RunAsync(call, cancellationToken);
        }
        catch (FormatException error)
        {
            throw Unusable(Topic, error);
        }
    }
}
