using System.Security.Cryptography;
using Bft.Client;
using Bft.Messaging.Internal;
using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Messaging;

/// <summary>Hosts a <see cref="Member"/>. One loop advances it after each input, and serves its tunnels, its worker and its leader.</summary>
internal sealed class MemberLoop
{
    private const long SleepMaxMs = 2000;

    private readonly MessageBus _bus;
    private readonly Topic _topic;
    private readonly ConsumeOptions _options;
    private readonly IProgressStore _store;
    private readonly TunnelCalls? _calls;
    private readonly RestoreCheck _restore;
    private TopicStreams? _streams;
    private LeaderRun? _leader;
    private Task _leadersEnded = Task.CompletedTask;
    private Task _announcing = Task.CompletedTask;
    private bool _isAnnouncing; // under the lock
    private long _wakeAtMs;
    private bool _isTimerSet;

    public MemberLoop(MessageBus bus, Topic topic, ConsumeOptions options, IProgressStore store, bool awaitsHandlers)
    {
        _bus = bus;
        _topic = topic;
        _options = options;
        _store = store;
        _restore = new RestoreCheck(bus.Client);
        _calls = store is GroupTopic group ? new TunnelCalls(bus, new JoinFrame(group.Topic, topic)) : null;
        long? ackWaitMs = options.AckWait == Timeout.InfiniteTimeSpan ? null : (long)options.AckWait.TotalMilliseconds;
        QueueSettings settings = new(options.MaxAckPending, options.MaxDeliver, ackWaitMs, awaitsHandlers)
        {
            IsGroup = _calls is not null,
            PayloadBytesMax = store.PayloadBytesMax,
            OpenMax = options.OpenMax,
            SenderOf = stream => _streams!.SenderOf(stream),
            KeyOf = content => JobDecoder.KeyOf(Job.MessageOf(content)),
            DuplicateWindow = options.DuplicateWindow,
            Retention = store.Retention,
            IsolatesSuspects = options.IsolateSuspects,
            Subjects = options.Subjects,
            AllowsGaps = options.AllowGaps,
            NeighbourBytes = _calls is null ? 0 : FormatLimits.ChunkBytesTarget,
        };
        ulong run = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
        Shared = new SharedMember(new Member(run, bus.Client.Identity, store.Subject, settings, _calls), bus.Options.Time, bus.Client.Time);
    }

    public SharedMember Shared { get; }

    /// <summary>Is set while a job may be waiting for a handler, and after a failure.</summary>
    public Signal Deliverable { get; } = new();

    /// <summary>Is told of each delivery whose time has ended, and with null of the consumer's failure.</summary>
    public required Action<JobDelivery?> OnCancelled { get; init; }

    /// <summary>Runs until the member has stopped, or is cut off.</summary>
    /// <param name="abort">Gives up the stop.</param>
    public async Task RunAsync(CancellationToken abort)
    {
        using NoRoomNotices notices = new(_bus, _topic);
        JobLoader loader = new(_bus, _topic, _options, Shared);
        using ITimer timer = _bus.Client.Time.CreateTimer(OnTimer, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        try
        {
            for (bool hasFailed = false; ; await Shared.Changed.WaitAsync(abort).ConfigureAwait(false))
            {
                bool isOver = Step(loader, timer);
                if (!hasFailed && Shared.Failure is not null)
                {
                    hasFailed = true;
                    OnCancelled(null);
                    Deliverable.Set();
                }

                if (isOver)
                {
                    return;
                }
            }
        }
        finally
        {
            _leader?.End();
            await Task.WhenAll(_leadersEnded, _announcing, Shared.Use(_ => _calls?.CloseAll()) ?? Task.CompletedTask).ConfigureAwait(false);
            await loader.DisposeAsync().ConfigureAwait(false);
        }
    }

    private void OnTimer(object? state)
    {
        Volatile.Write(ref _isTimerSet, false);
        Shared.Changed.Set();
    }

    /// <summary>Returns true if the loop must end.</summary>
    private bool Step(JobLoader loader, ITimer timer)
    {
        try
        {
            if (_calls is not null)
            {
                _restore.ThrowIfRestored();
            }

            Turn turn = Shared.Use(member => Advance(member, loader, timer));
            foreach (JobDelivery late in turn.Overruns)
            {
                OnCancelled(late);
            }

            CheckLeader();
            return turn.IsOver || Shared.IsCutOff;
        }
        catch (Exception error)
        {
            Shared.Fail(error, isCutOff: true);
            return true;
        }
    }

    private Turn Advance(Member member, JobLoader loader, ITimer timer)
    {
        _calls?.Follow(Shared, member);
        JobDelivery[] overruns = member.Advance();
        if (member.Tunnels?.Refusal is { } refusal)
        {
            throw new SubscriptionRefusedException(_topic, $"this client cannot work on it in '{((GroupTopic)_store).Topic}'. {refusal}");
        }

        if (member.Worker.IsRefused && Shared.Failure is null)
        {
            Shared.Fail(SubjectClaim.Mismatch(_options, _topic));
        }

        Serve(member.Leader);
        loader.OnAdvanced(member.Worker);
        if (member.Worker is { HasWaitingJobs: true, Demand: > 0 })
        {
            Deliverable.Set();
        }

        // A timer that is set for an earlier time stays, because setting it after each input would cost more.
        long nowMs = member.Clock.NowMs;
        long dueMs = Math.Clamp(member.DueMs, nowMs + 1, nowMs + SleepMaxMs);
        if (!Interlocked.Exchange(ref _isTimerSet, true) || dueMs < _wakeAtMs)
        {
            _wakeAtMs = dueMs;
            timer.Change(TimeSpan.FromMilliseconds(dueMs - nowMs), Timeout.InfiniteTimeSpan);
        }

        _options.OnLed?.Invoke(member.Worker.Session.Route is { } route && route != FrameRoute.Local);
        if (member.Worker.DeadLetters.Count > 0 && !_isAnnouncing)
        {
            _isAnnouncing = true;
            _announcing = Task.Run(AnnounceDeadLetters);
        }

        return new Turn(overruns, member.IsOver);
    }

    private void Serve(Leader? leader)
    {
        if (leader != _leader?.Leader)
        {
            _leader?.End();
            _leader = null;
        }

        if (leader is not null && _leader is null)
        {
            _streams = new TopicStreams(_bus.Client, _topic);
            _leader = new LeaderRun(_bus, _streams, _options, _store, Shared, leader, _leadersEnded);
            _leadersEnded = _leader.Ended;
        }

        _leader?.OnAdvanced();
    }

    /// <summary>The application's callback may be slow, and the loop must go on sending heartbeats.</summary>
    private void AnnounceDeadLetters()
    {
        try
        {
            while (Shared.Use(Next) is var (dead, reason))
            {
                _options.OnDeadLetter?.Invoke(Job.MessageOf(dead.Content!).Position, reason);
                Shared.Change(member => member.Worker.DeadLetters.Dequeue());
            }
        }
        catch (Exception error)
        {
            Shared.Fail(error);
        }

        (JobDelivery, string)? Next(Member member)
        {
            _isAnnouncing = member.Worker.DeadLetters.TryPeek(out (JobDelivery, string) next);
            return _isAnnouncing ? next : null;
        }
    }

    /// <summary>A leader that cannot go on still saves the results of its workers.</summary>
    private void CheckLeader()
    {
        try
        {
            _leader?.Check();
        }
        catch (BftException error)
        {
            if (Shared.Failure is null)
            {
                Shared.Fail(error);
            }
        }
    }

    private readonly record struct Turn(JobDelivery[] Overruns, bool IsOver);
}
