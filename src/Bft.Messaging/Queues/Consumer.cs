using System.Security.Cryptography;
using Bft.Client;
using Bft.Messaging.Internal;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Takes jobs from a topic, alone or as a member of a group. It is thread-safe.</summary>
/// <remarks>Dispose it when the last job is acknowledged. That saves the progress and hands its share to the other members.</remarks>
public sealed class Consumer : IAsyncDisposable
{
    private static readonly TimeSpan LastRecordTimeout = TimeSpan.FromSeconds(10);

    private readonly MessageBus _bus;
    private readonly ConsumeOptions _options;
    private readonly IProgressStore _store;
    private readonly SharedMember _shared;
    private readonly RecordExchange _records;
    private readonly PurgedJobs _purges;
    private readonly GapGuard _gaps;
#pragma warning disable CA2213 // EndAsync disposes it.
    private readonly GroupHold? _hold;
#pragma warning restore CA2213
    private readonly RestoreCheck _restore;
    private readonly RoomCheck _room;
    private readonly bool _awaitsHandlers;
    private readonly HashSet<Job> _delivered = []; // under the member's lock; bound: MaxAckPending
#pragma warning disable CA2213 // A late caller may still read their tokens.
    private readonly CancellationTokenSource _ending = new();
    private readonly CancellationTokenSource _abort;
#pragma warning restore CA2213
    private readonly Task _running;
    private readonly Lazy<Task> _end;
    private volatile bool _isDisposed;
    private volatile bool _hasThrownFailure;

    internal Consumer(MessageBus bus, Topic topic, ConsumeOptions options, IProgressStore store, bool awaitsHandlers)
    {
        (_bus, _options, _store, _awaitsHandlers) = (bus, options, store, awaitsHandlers);
        long? ackWaitMs = options.AckWait == Timeout.InfiniteTimeSpan ? null : (long)options.AckWait.TotalMilliseconds;
        TopicStreams streams = new(bus.Client, topic);
        QueueSettings settings = new(options.MaxAckPending, options.MaxDeliver, ackWaitMs, awaitsHandlers)
        {
            PayloadBytesMax = store.PayloadBytesMax,
            OpenMax = options.OpenMax,
            SenderOf = streams.SenderOf,
            Retention = store.Retention,
            IsolatesSuspects = options.IsolateSuspects,
            Subjects = options.Subjects,
            AllowsGaps = options.AllowGaps,
        };
        ulong run = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
        _shared = new SharedMember(new QueueMember(run, store.Subject, settings, isGroup: store is GroupTopic), bus.Options.Time, bus.Client.Time);
        _abort = bus.Client.Time.StartTimeout(Timeout.InfiniteTimeSpan);
        _hold = store is GroupTopic group ? new GroupHold(bus, streams, group, _shared, options.DeadLetterTopic) : null;
        _gaps = new GapGuard(bus, streams, options, _shared);
        ContentLoader loader = new(bus, streams, store, _shared, _gaps, options.AllowGaps);
        _records = new RecordExchange(bus, streams, store, _shared, options.Group);
        _purges = new PurgedJobs(streams, options, _shared);
        _restore = new RestoreCheck(bus.Client);
        _room = new RoomCheck(bus.Client, topic);
        if (_hold is null && bus.Client.Cluster.NameOf(bus.Client.Identity) is { } name && bus.Client.IsKeptFor(topic, name))
        {
            bus.Report(BusNoticeKind.NotReleased, topic, null,
                "The topic keeps its messages until this client is done, but a consumer without a group releases none. Name a group instead.");
        }

        if (options.DuplicateWindow > 0 && bus.Client.Cluster.PolicyFor(topic) is { UntilDone: [_, ..], RetainAge: null, RetainBytes: null })
        {
            bus.Report(BusNoticeKind.WindowShortened, topic, null,
                "The topic deletes finished jobs at once, so a worker that starts does not know their ids. Give it a --retain-age.");
        }

        _end = new Lazy<Task>(EndAsync);
        _running = Task.WhenAll(
            Run(ending => TickAsync(new ConsumerWatch(bus, topic, options, store as GroupTopic, _shared), ending)),
            Run(_records.FollowAsync),
            Run(_records.CatchUpAsync),
            Run(_purges.SweepAsync),
            Run(ending => _records.StoreAsync(ending, _abort.Token)),
            Run(new JobReader(bus, streams, store, _shared, options, _gaps).RunAsync),
            Run(loader.FetchWantedAsync),
            Run(loader.CollectLargeAsync),
            _hold is null ? Task.CompletedTask : Run(_hold.RunAsync),
            Run(new DeadLetterWriter(bus, options, _shared, _hold).RunAsync));
    }

    /// <summary>Waits for a job, and returns it with as many more as are ready. No two of them have the same key.</summary>
    /// <param name="count">The most jobs to return.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="CursorGapException">Open jobs are gone, and <see cref="ConsumeOptions.AllowGaps"/> is not set.</exception>
    /// <exception cref="BftException">The consumer cannot continue for another reason. No job is lost.</exception>
    public Task<IReadOnlyList<Job>> FetchAsync(int count, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1);
        return FetchWantedAsync(Math.Min(count, _options.MaxAckPending), cancellationToken);
    }

    /// <summary>Stops, and saves the progress. Jobs that are not acknowledged by now are delivered again.</summary>
    /// <exception cref="BftException">The progress could not be saved, so acknowledged jobs may come again too.</exception>
    public ValueTask DisposeAsync() => new(_end.Value);

    internal void Ack(Job job) => End(job, dispatcher => dispatcher.Ack(job.Delivery));

    /// <summary>One millisecond is added, because the member's clock has no fractions and no job may come early.</summary>
    internal void Fail(Job job, string reason, TimeSpan? retryAfter) => End(job, dispatcher => dispatcher.Fail(
        job.Delivery, reason, retryAfter is not { } delay ? null : delay > TimeSpan.Zero ? (long)delay.TotalMilliseconds + _shared.WallLagMs + 1 : 0));

    internal void Release(Job job) => End(job, dispatcher => dispatcher.Release(job.Delivery));

    internal void Extend(Job job) => _shared.Change(member => member.Dispatcher.Extend(job.Delivery));

    private void End(Job job, Action<Dispatcher> end)
    {
        _room.OnJob();
        _shared.Use(member =>
        {
            end(member.Dispatcher);
            return _delivered.Remove(job);
        });
        _shared.Wake();
    }

    private async Task<IReadOnlyList<Job>> FetchWantedAsync(int count, CancellationToken cancellationToken)
    {
        await (_options.BeginAfter ?? Task.CompletedTask).WaitAsync(cancellationToken).ConfigureAwait(false);
        while (true)
        {
            List<Job> jobs = await TakeAsync(count, cancellationToken).ConfigureAwait(false);
            jobs.RemoveAll(Skips);
            if (jobs.Count > 0)
            {
                return jobs;
            }
        }
    }

    /// <summary>An expired job or a duplicate is claimed like any other, so that only one member drops and reports it.</summary>
    private bool Skips(Job job)
    {
        if (job.Delivery.IsDuplicate)
        {
            _bus.ReportDuplicate(job);
            Ack(job);
            return true;
        }

        if (_bus.SkipsAsExpired(job))
        {
            End(job, dispatcher => dispatcher.Skip(job.Delivery));
            return true;
        }

        return false;
    }

    /// <summary>The member claims jobs only for callers that wait, and tells the other members how many those are.</summary>
    private async Task<List<Job>> TakeAsync(int count, CancellationToken cancellationToken)
    {
        int demand = 0;
        try
        {
            return await _shared.WhenAsync(TryTake, isChore: false, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error == _shared.Failure)
        {
            _hasThrownFailure = true;
            throw;
        }
        finally
        {
            _ = demand == 0 ? 0 : _shared.Use(member => member.Dispatcher.Demand -= demand);
        }

        List<Job>? TryTake(QueueMember member)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            List<Job>? jobs = null;
            while (!(jobs?.Count >= count) && member.TryTake() is { } next)
            {
                Job job = new(this, next, (ReceivedMessage)next.Content);
                next.Handle = job;
                _delivered.Add(job);
                (jobs ??= []).Add(job);
            }

            int change = (jobs is null ? count : 0) - demand;
            (member.Dispatcher.Demand, demand) = (member.Dispatcher.Demand + change, demand + change);
            if (change > 0)
            {
                _shared.Wake();
            }

            return jobs;
        }
    }

    private Task Run(Func<CancellationToken, Task> loop) => Task.Run(async () =>
    {
        try
        {
            await loop(_ending.Token).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            if (!_ending.IsCancellationRequested)
            {
                _shared.Fail(error);
                await _ending.CancelAsync().ConfigureAwait(false);
                CancelDeliveries();
            }
        }
    });

    private void CancelDeliveries() => Array.ForEach(_shared.Use(_ => _delivered.ToArray()), job => job.Cancel());

    private async Task TickAsync(ConsumerWatch watch, CancellationToken cancellationToken)
    {
        while (true)
        {
            await _shared.WhenTickIsDueAsync(cancellationToken).ConfigureAwait(false);
            if (_store is GroupTopic)
            {
                _restore.ThrowIfRestored();
            }

            // Only a consumer with a handler tries again, and it does not interrupt a job for that.
            if (_awaitsHandlers && _shared.Use(_ => _delivered.Count == 0))
            {
                _room.ThrowIfNoRoom();
            }

            _purges.Check();
            _gaps.Check();
            foreach (Job late in _shared.Tick().Select(delivery => (Job)delivery.Handle!))
            {
                late.Cancel();
                _shared.Use(_ => _delivered.Remove(late));
                _bus.Report(BusNoticeKind.Overrun, late.Topic, late.Position, FormattableString.Invariant(
                    $"Delivery {late.DeliveryCount} of the job {late.Position} has taken more than {_options.AckWait.TotalSeconds:0.###} s. ")
                    + (_awaitsHandlers ? "Its handler was told to stop, and the job waits until it has." : "It counts as failed."));
            }

            watch.Check();
        }
    }

    private async Task EndAsync()
    {
        _shared.Change(_ => _isDisposed = true);
        CancelDeliveries();
        _abort.CancelAfter(LastRecordTimeout);
        try
        {
            // Dead letters that are on their way are given time, so that they are not published twice.
            await _shared.UntilAsync(member => member.Dispatcher.DeadLetters.Count == 0, isChore: true, _abort.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _ending.CancelAsync().ConfigureAwait(false);
            await _running.ConfigureAwait(false);
            if (!_records.IsInOrder)
            {
                throw _shared.Failure ?? new OperationCanceledException();
            }

            if (_shared.Use(member => member.End()) is { } last)
            {
                await _records.StoreAsync(last, _abort.Token).ConfigureAwait(false);
                await (_hold?.ReportLastAsync() ?? Task.CompletedTask).ConfigureAwait(false);
            }
        }
        catch (Exception) when (_hasThrownFailure)
        {
            // The caller has been told why the consumer stopped, and this error would hide that one.
        }
        catch (OperationCanceledException) when (!_shared.Use(member => member.HasUnsavedWork))
        {
            // Only the news that this member leaves is lost, and the others find that out by themselves.
        }
        catch (OperationCanceledException)
        {
            throw new ReplyTimeoutException("The consumer's last progress was not certified in time, so acknowledged jobs may come again.");
        }
        finally
        {
            await (_hold?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
            await _store.DisposeAsync().ConfigureAwait(false);
        }
    }
}
