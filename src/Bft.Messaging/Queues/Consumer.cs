using System.Diagnostics;
using System.Runtime.ExceptionServices;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Takes jobs from a topic, alone or as a member of a group. It is thread-safe.</summary>
/// <remarks>Dispose it when the last job is acknowledged. That saves the progress and hands its share to the other members.</remarks>
public sealed class Consumer : IAsyncDisposable
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan LastRecordTimeout = TimeSpan.FromSeconds(10);

    private readonly MessageBus _bus;
    private readonly ConsumeOptions _options;
    private readonly Topic _deadLetters;
    private readonly IProgressStore _store;
    private readonly WorkQueue _queue;
    private readonly JobReader _reader;
    private readonly Lock _gate = new();
    private readonly Pulse _changed = new();
    private readonly long _begun = Stopwatch.GetTimestamp();
#pragma warning disable CA2213 // It has no timer, and a late caller may still read its token.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private readonly Task _running;
    private readonly Lazy<Task> _end;
    private Exception? _failure;
    private bool _hasStored;

    internal Consumer(MessageBus bus, Topic topic, ConsumeOptions options, Topic deadLetters, IProgressStore store, MessageDecoder decoder)
    {
        (_bus, _options, _deadLetters, _store) = (bus, options, deadLetters, store);
        _queue = new WorkQueue(
            BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))),
            new QueueLimits(options.MaxAckPending, options.MaxDeliver, (long)options.AckWait.TotalMilliseconds),
            isGroup: store is GroupTopic,
            (store as ProgressFile)?.Load());
        _reader = new JobReader(bus, topic, options, decoder, _queue, _gate, _changed);
        _end = new Lazy<Task>(EndAsync);
        TaskCompletionSource<Task> history = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _running = Task.WhenAll(
            Run(TickAsync),
            Run(() => _reader.RunAsync(_ending.Token)),
            Run(PublishDeadLettersAsync),
            Run(() => store is GroupTopic group ? group.FollowAsync(OnRecord, history.SetResult, _ending.Token) : Task.CompletedTask),
            Run(() => StoreRecordsAsync(store is GroupTopic ? history.Task.Unwrap() : Task.CompletedTask)));
    }

    private long NowMs => (long)Stopwatch.GetElapsedTime(_begun).TotalMilliseconds;

    /// <summary>Waits for a job, and returns it with as many more as are ready. No two of them have the same key.</summary>
    /// <param name="count">The most jobs to return.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="BftException">The consumer cannot continue. No job is lost.</exception>
    public Task<IReadOnlyList<Job>> FetchAsync(int count, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1);
        return WhenAsync<IReadOnlyList<Job>>(
            () =>
            {
                List<Job> jobs = [];
                while (jobs.Count < count && _queue.TryTake() is { } next)
                {
                    jobs.Add(new Job(this, next, (ReceivedMessage)next.Content!));
                }

                return jobs.Count > 0 ? jobs : null;
            },
            cancellationToken);
    }

    /// <summary>Stops, and saves the progress. Jobs that are not acknowledged by now are delivered again.</summary>
    /// <exception cref="BftException">The progress could not be saved, so acknowledged jobs may come again too.</exception>
    public ValueTask DisposeAsync() => new(_end.Value);

    internal void Ack(Job job) => Change(() =>
    {
        _queue.Jobs.OnAck(job.Queued, job.DeliveryCount);
        _reader.OnEnded(job.Queued);
    });

    internal void Fail(Job job, string reason, TimeSpan? retryAfter) =>
        Change(() => _queue.Jobs.OnFailed(job.Queued, job.DeliveryCount, reason, NowMs + (long?)retryAfter?.TotalMilliseconds));

    internal void Extend(Job job) => Change(() => _queue.Jobs.OnStillRunning(job.Queued, job.DeliveryCount, NowMs));

    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            _changed.Fire();
        }
    }

    private void OnRecord(StreamId from, GroupRecord record, bool isLive) => Change(() => _queue.OnRecord(from, record, isLive));

    /// <summary>Calls <paramref name="take"/> under the lock after each change, until it returns something.</summary>
    private async Task<T> WhenAsync<T>(Func<T?> take, CancellationToken cancellationToken)
        where T : class
    {
        while (true)
        {
            Task changed;
            lock (_gate)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (_failure is not null)
                {
                    ExceptionDispatchInfo.Throw(_failure);
                }

                ObjectDisposedException.ThrowIf(_ending.IsCancellationRequested, this);
                if (take() is { } taken)
                {
                    return taken;
                }

                changed = _changed.Next;
            }

            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private Task Run(Func<Task> loop) => Task.Run(async () =>
    {
        try
        {
            await loop().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Change(() => _failure ??= _ending.IsCancellationRequested ? null : error);
            await _ending.CancelAsync().ConfigureAwait(false);
        }
    });

    private async Task TickAsync()
    {
        using PeriodicTimer timer = new(Tick);
        while (await timer.WaitForNextTickAsync(_ending.Token).ConfigureAwait(false))
        {
            Change(() => _queue.OnTick(NowMs));
        }
    }

    /// <summary>A member's first record follows the history, so that it holds all earlier progress.</summary>
    private async Task StoreRecordsAsync(Task history)
    {
        await history.WaitAsync(_ending.Token).ConfigureAwait(false);
        while (true)
        {
            Action? cleanUp = null;
            byte[] record = await WhenAsync(
                () =>
                {
                    byte[]? next = _queue.TryTakeRecord();
                    cleanUp = next is null ? null : _reader.TakeCleanUp();
                    return next;
                },
                _ending.Token).ConfigureAwait(false);
            _hasStored = true;
            await _store.StoreAsync(record, _ending.Token).ConfigureAwait(false);
            Change(_queue.OnStored);
            cleanUp?.Invoke();
        }
    }

    private async Task PublishDeadLettersAsync()
    {
        while (true)
        {
            await PublishAsync(await WhenAsync(TakeDeadLetters, _ending.Token).ConfigureAwait(false), _ending.Token).ConfigureAwait(false);
        }
    }

    /// <summary>The jobs stay in the queue's list until they are certified, so that a stop can finish them.</summary>
    private (QueuedJob Job, string Reason)[]? TakeDeadLetters() => _queue.Jobs.DeadLetters.Count == 0 ? null : [.. _queue.Jobs.DeadLetters];

    private async Task PublishAsync((QueuedJob Job, string Reason)[] failed, CancellationToken cancellationToken)
    {
        await Task.WhenAll(failed.Select(one => _bus.Publishers.SendAsync(
            _deadLetters,
            DeadLetters.Of((ReceivedMessage)one.Job.Content!, one.Job.Count, one.Reason, _bus.Client.Cluster.Limits),
            cancellationToken))).ConfigureAwait(false);
        foreach ((QueuedJob job, string reason) in failed)
        {
            Change(() =>
            {
                _queue.Jobs.DeadLetters.Dequeue();
                _queue.Jobs.Finish(job);
                _reader.OnEnded(job);
            });
            _options.OnDeadLetter?.Invoke(job.Position, reason);
        }
    }

    private async Task EndAsync()
    {
        using CancellationTokenSource timeout = new(LastRecordTimeout);
        try
        {
            // Dead letters that are on their way are given time, so that they are not published twice.
            Task drained = WhenAsync(() => _queue.Jobs.DeadLetters.Count == 0 ? this : null, timeout.Token);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _ending.CancelAsync().ConfigureAwait(false);
            await _running.ConfigureAwait(false);
            byte[] last = [];
            Action? cleanUp = null;
            Change(() => (last, cleanUp) = (_queue.End(), _reader.TakeCleanUp()));
            if (_failure is null && _hasStored)
            {
                await _store.StoreAsync(last, timeout.Token).ConfigureAwait(false);
                cleanUp?.Invoke();
            }
        }
        catch (OperationCanceledException)
        {
            throw new ReplyTimeoutException("The consumer's last progress was not certified in time, so acknowledged jobs may come again.");
        }
        finally
        {
            _reader.Dispose();
            await _store.DisposeAsync().ConfigureAwait(false);
        }
    }
}
