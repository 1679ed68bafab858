using System.Threading.Channels;
using Bft.Client;

namespace Bft.Messaging;

/// <summary>Reads and writes for one <see cref="Leader"/>, from its election to its end.</summary>
internal sealed class LeaderRun
{
    /// <summary>A member whose key has no room for a leader's calls leaves the lead to others for this long.</summary>
    private const long NoRoomPauseMs = 10_000;

    private const long CheckEveryMs = 200;

    private readonly MessageBus _bus;
    private readonly TopicStreams _streams;
    private readonly ConsumeOptions _options;
    private readonly IProgressStore _store;
    private readonly SharedMember _member;
    private readonly SharedLeader _shared;
    private readonly LeaderWatch _watch;
    private readonly PurgedJobs _purges;
    private readonly GapGuard _gaps;
    private readonly Channel<OutgoingRecord> _records = Channel.CreateBounded<OutgoingRecord>(1);
    private readonly TaskCompletionSource _ending = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Queue<(JobId Id, object? Content)> _duplicates = new(); // until the next check; bound: the open jobs
    private (long Searches, int DeadLetters, int Reading, bool HasRoom) _shown;
    private long _checkAtMs;
    private SlotsSkipped? _gap;

    /// <param name="bus">The bus.</param>
    /// <param name="streams">The topic of the jobs, of which nothing is known yet.</param>
    /// <param name="options">The consumer's options.</param>
    /// <param name="store">Keeps the records.</param>
    /// <param name="member">The leader's member.</param>
    /// <param name="leader">The state machine.</param>
    /// <param name="earlier">The end of the member's last leader, which has used the same store.</param>
    public LeaderRun(MessageBus bus, TopicStreams streams, ConsumeOptions options, IProgressStore store, SharedMember member, Leader leader, Task earlier)
    {
        _bus = bus;
        _streams = streams;
        _options = options;
        _store = store;
        _member = member;
        Leader = leader;
        _shared = new SharedLeader(member, leader);
        _watch = new LeaderWatch(bus, streams.Topic, options, store as GroupTopic, _shared);
        _purges = new PurgedJobs(streams, options, _shared);
        _gaps = new GapGuard(bus, streams, options, _shared);
        Ended = Task.Run(() => RunAsync(earlier));
    }

    public Leader Leader { get; }

    /// <summary>Completes after <see cref="End"/>, and never fails.</summary>
    public Task Ended { get; }

    public void End() => _ending.TrySetResult();

    /// <summary>Passes on what the leader wants done. Call it under the lock, after each of the member's steps.</summary>
    public void OnAdvanced()
    {
        OutgoingRecord? record = Leader.TryTakeRecord();
        if (record is not null)
        {
            _records.Writer.TryWrite(record);
        }

        while (Leader.Duplicates.TryDequeue(out (JobId, object?) duplicate))
        {
            _duplicates.Enqueue(duplicate);
        }

        _gap = _gaps.ReachedBy(Leader);
        (long, int, int, bool) now = (Leader.Term.Searches, Leader.DeadLetters.Count, Leader.Intake.Reading, Leader.Intake.HasRoom);
        if (record is not null || now != _shown)
        {
            _shown = now;
            _shared.OnAdvanced();
        }
    }

    /// <summary>Looks for what must stop the consumer, or must be reported. Call it without the lock, after each of the member's steps.</summary>
    /// <exception cref="BftException">The consumer must stop.</exception>
    public void Check()
    {
        while (_duplicates.TryDequeue(out (JobId Id, object? Content) duplicate))
        {
            if (duplicate.Content is JobContent job)
            {
                _bus.ReportDuplicate(job.Message);
            }
            else if (_streams.PositionOf(duplicate.Id) is { } position)
            {
                _bus.Report(BusNoticeKind.Duplicate, _streams.Topic, position,
                    $"The message {position} was skipped because an earlier one had the same payload and id.");
            }
        }

        if (_shared.NowMs >= _checkAtMs)
        {
            _checkAtMs = _shared.NowMs + CheckEveryMs;
            _shared.OnAdvanced();
            _purges.Check();
            _watch.Check();
        }

        if (_gap is { } gap)
        {
            throw GapGuard.StopAt(gap, _streams.Topic, _options);
        }
    }

    private async Task RunAsync(Task earlier)
    {
        await earlier.ConfigureAwait(false);
        using CancellationTokenSource ending = new();
        GroupHold? hold = _store is GroupTopic group ? new GroupHold(_bus, _streams, group, _shared, _options.DeadLetterTopic) : null;
        RecordExchange records = new(_bus, _streams, _store, _shared, _options.Group);
        Task running = Task.WhenAll(
            Run(records.FollowAsync, isVital: true, ending.Token),
            Run(records.SearchAsync, isVital: true, ending.Token),
            Run(token => records.StoreAsync(_records.Reader, token), isVital: true, ending.Token),
            Run(new DeadLetterWriter(_bus, _options, _shared, hold).RunAsync, isVital: true, ending.Token),
            Run(_purges.SweepAsync, isVital: false, ending.Token),
            Run(new JobReader(_bus, _streams, _store, _shared, _options, _gaps).RunAsync, isVital: false, ending.Token),
            Run(new ContentLoader(_bus, _streams, _store, _shared, _gaps).RunAsync, isVital: false, ending.Token),
            hold is null ? Task.CompletedTask : Run(hold.RunAsync, isVital: false, ending.Token));
        await _ending.Task.ConfigureAwait(false);
        await ending.CancelAsync().ConfigureAwait(false);
        await running.ConfigureAwait(false);
        if (hold is not null)
        {
            Task reporting = _shared.Use(leader => leader.HasLeft) ? hold.ReportLastAsync() : Task.CompletedTask;
            await reporting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await hold.DisposeAsync().AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <param name="loop">Runs until the leader ends.</param>
    /// <param name="isVital">Whether no result can be saved without it.</param>
    /// <param name="ending">The leader has ended.</param>
    private Task Run(Func<CancellationToken, Task> loop, bool isVital, CancellationToken ending) => Task.Run(
        async () =>
        {
            try
            {
                await loop(ending).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                if (!ending.IsCancellationRequested)
                {
                    OnFailed(error, isVital);
                }
            }
        },
        CancellationToken.None);

    private void OnFailed(Exception error, bool isVital)
    {
        if (error is not (SubscriptionRefusedException { IsOutOfCalls: true } or PublishRefusedException { IsOutOfCalls: true }))
        {
            _member.Fail(error, isCutOff: isVital);
            return;
        }

        _member.Change(member => member.Resign(Leader, NoRoomPauseMs));
    }
}
