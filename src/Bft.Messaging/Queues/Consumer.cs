using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Takes jobs from a topic, alone or as a member of a group. It is thread-safe.</summary>
/// <remarks>Dispose it when the last job is acknowledged. That saves the progress and hands its share to the other members.</remarks>
public sealed class Consumer : IAsyncDisposable
{
    /// <summary>It outlasts the election after a leader's crash.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(10);

    private readonly MessageBus _bus;
    private readonly ConsumeOptions _options;
    private readonly IProgressStore _store;
    private readonly MemberLoop _loop;
    private readonly SharedMember _shared;
    private readonly bool _awaitsHandlers;
    private readonly HashSet<Job> _delivered = []; // under the member's lock; bound: MaxAckPending
#pragma warning disable CA2213 // A late caller may still read its token.
    private readonly CancellationTokenSource _abort;
#pragma warning restore CA2213
    private readonly Task _running;
    private readonly Lazy<Task> _end;
    private volatile bool _hasThrownFailure;

    internal Consumer(MessageBus bus, Topic topic, ConsumeOptions options, IProgressStore store, bool awaitsHandlers)
    {
        _bus = bus;
        _options = options;
        _store = store;
        _awaitsHandlers = awaitsHandlers;
        _loop = new MemberLoop(bus, topic, options, store, awaitsHandlers) { OnCancelled = Cancel };
        _shared = _loop.Shared;
        _abort = bus.Client.Time.StartTimeout(Timeout.InfiniteTimeSpan);
        if (options.Group is null && bus.Client.Cluster.NameOf(bus.Client.Identity) is { } name && bus.Client.IsKeptFor(topic, name))
        {
            bus.Report(BusNoticeKind.NotReleased, topic, null,
                "The topic keeps its messages until this client is done, but a consumer without a group releases none. Name a group instead.");
        }

        if (options.DuplicateWindow > 0 && bus.Client.Cluster.PolicyFor(topic) is { UntilDone: [_, ..], RetainAge: null, RetainBytes: null })
        {
            bus.Report(BusNoticeKind.WindowShortened, topic, null,
                "The topic deletes finished jobs at once, so a new leader does not know their ids. Give it a --retain-age.");
        }

        _end = new Lazy<Task>(EndAsync);
        _running = Task.Run(() => _loop.RunAsync(_abort.Token));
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

    internal void Ack(Job job) => End(job, static (worker, delivery) => worker.Ack(delivery));

    internal void Fail(Job job, string reason, TimeSpan? retryAfter)
    {
        // Only a worker drops an expired job, so a longer delay would hold up the job's key for nothing.
        if (job.Envelope.Expires - _bus.Now is { } left && left < retryAfter)
        {
            retryAfter = left > TimeSpan.Zero ? left : TimeSpan.Zero;
        }

        End(job, (worker, delivery) => worker.Fail(delivery, reason, (long?)retryAfter?.TotalMilliseconds));
    }

    internal void Release(Job job) => End(job, static (worker, delivery) => worker.Release(delivery));

    internal void Extend(Job job) => _shared.Change(member => member.Worker.Extend(job.Delivery));

    internal void ThrowIfFailed()
    {
        if (_shared.Failure is not null)
        {
            _hasThrownFailure = true;
            _shared.ThrowIfFailed();
        }
    }

    private void End(Job job, Action<Worker, JobDelivery> end)
    {
        bool needsTurn;
        lock (_shared.Gate)
        {
            Worker worker = _shared.Now().Worker;
            end(worker, job.Delivery);
            _delivered.Remove(job);
            needsTurn = worker.NeedsTurn;
        }

        if (needsTurn)
        {
            _shared.Changed.Set();
        }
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

    /// <summary>A job expires by its worker's clock, and the worker may hear of a purge before its leader does.</summary>
    private bool Skips(Job job)
    {
        bool isSkipped = job.Counter <= _bus.Client.LastPurgeOf(job.Topic)?.Counter || _bus.SkipsAsExpired(job);
        if (isSkipped)
        {
            End(job, static (worker, delivery) => worker.Skip(delivery));
        }

        return isSkipped;
    }

    /// <summary>The worker asks for jobs only for callers that wait.</summary>
    private async Task<List<Job>> TakeAsync(int count, CancellationToken cancellationToken)
    {
        int demand = 0;
        List<Job> jobs = [];
        try
        {
            await _loop.Deliverable.WaitUntilAsync(_shared.Gate, TryTake, cancellationToken).ConfigureAwait(false);
            return jobs;
        }
        finally
        {
            if (demand > 0)
            {
                _shared.Change(member => member.Worker.Demand -= demand);
            }
        }

        bool TryTake()
        {
            cancellationToken.ThrowIfCancellationRequested();
            ThrowIfFailed();
            Worker worker = _shared.Now().Worker;
            ObjectDisposedException.ThrowIf(worker.IsStopping, this);
            while (jobs.Count < count && worker.TryTake() is { } next)
            {
                Job job = new(this, next);
                _delivered.Add(job);
                jobs.Add(job);
            }

            int wanted = jobs.Count == 0 ? count : 0;
            worker.Demand += wanted - demand;
            demand = wanted;
            if (worker.NeedsTurn)
            {
                _shared.Changed.Set();
            }

            return jobs.Count > 0;
        }
    }

    /// <param name="late">The delivery whose time has ended, or null to cancel all.</param>
    private void Cancel(JobDelivery? late)
    {
        if (late?.Handle is not Job job)
        {
            foreach (Job running in _shared.Use(_ => _delivered.ToArray()))
            {
                running.Cancel();
            }

            return;
        }

        job.Cancel();
        _shared.Use(_ => _delivered.Remove(job));
        _bus.Report(BusNoticeKind.Overrun, job.Topic, job.Position, FormattableString.Invariant(
            $"Delivery {job.DeliveryCount} of the job {job.Position} has taken more than {_options.AckWait.TotalSeconds:0.###} s. ")
            + (_awaitsHandlers ? "Its handler was told to stop, and the job waits until it has." : "It counts as failed."));
    }

    private async Task EndAsync()
    {
        _shared.Change(member => member.Worker.Stop());
        _loop.Deliverable.Set();
        Cancel(null);
        _abort.CancelAfter(StopTimeout);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _store.DisposeAsync().ConfigureAwait(false);

        // Without results, only the news that this member leaves is lost. A caller that knows of a failure needs no second error.
        if (_shared.Use(member => member.Worker.HasUnsavedWork) && !_hasThrownFailure)
        {
            _shared.ThrowIfFailed();
            throw new ReplyTimeoutException("The consumer's last progress was not certified in time, so acknowledged jobs may come again.");
        }
    }
}
