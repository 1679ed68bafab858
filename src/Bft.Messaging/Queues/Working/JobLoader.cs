using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Q4: fetches the jobs that a worker gets only by their position. Those are the large ones, and those without a receipt.</summary>
/// <remarks>Each job has a task of its own, and each large one a spool that lasts as long as its delivery.</remarks>
internal sealed class JobLoader : IAsyncDisposable
{
    /// <summary>Each reading needs a subscription, and a client's subscriptions share the calls of one connection.</summary>
    private const int ReadingsMax = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>A delivery that has overrun may still read its job, and may never end.</summary>
    private static readonly TimeSpan KeptAfterOverrun = TimeSpan.FromMinutes(1);

    private readonly MessageBus _bus;
    private readonly SharedMember _shared;
    private readonly TopicStreams _streams;
    private readonly ConsumeOptions _options;
    private readonly SpoolBudget _budget;
    private readonly SemaphoreSlim _permits = new(ReadingsMax);
    private readonly CancellationTokenSource _ending = new();
    private readonly Dictionary<JobDelivery, (Task Work, CancellationTokenSource Ended)> _loads = []; // bound: the worker's jobs
    private readonly List<Task> _ended = []; // bound: the overruns of a minute
    private volatile DeliveredBatch? _lastBatch; // the next jobs are often in it

    public JobLoader(MessageBus bus, Topic topic, ConsumeOptions options, SharedMember shared)
    {
        _bus = bus;
        _shared = shared;
        _options = options;
        _budget = new SpoolBudget(bus.Options.SpoolBytesPerSenderMax);
        _streams = new TopicStreams(bus.Client, topic);
        _streams.Hold = options.Group is { } group ? new TopicHold(_streams, GroupHistory.TopicOf(group).Name) : null;
    }

    /// <summary>Begins to load the worker's new jobs, and lets go of those that have ended. Call it under the lock.</summary>
    public void OnAdvanced(Worker worker)
    {
        while (worker.ToLoad.TryDequeue(out JobDelivery? job))
        {
            CancellationTokenSource ended = new();
            _loads.Add(job, (Task.Run(() => HoldAsync(job, ended.Token)), ended));
        }

        foreach (JobDelivery job in _loads.Count == 0 ? [] : _loads.Keys.Where(job => job.HasEnded).ToArray())
        {
            End(job);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        foreach (JobDelivery job in _loads.Keys.ToArray())
        {
            End(job);
        }

        await Task.WhenAll(_ended).ConfigureAwait(false);
        await (_streams.Hold?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        _permits.Dispose();
        _ending.Dispose();
    }

    private void End(JobDelivery job)
    {
        _loads.Remove(job, out (Task Work, CancellationTokenSource Ended) load);
        _ended.RemoveAll(work => work.IsCompleted);
        _ended.Add(Task.WhenAll(load.Work, load.Ended.CancelAsync()));
    }

    private async Task HoldAsync(JobDelivery job, CancellationToken ended)
    {
        while (!ended.IsCancellationRequested)
        {
            try
            {
                await LoadAndHoldAsync(job, ended).ConfigureAwait(false);
                return;
            }
            catch (SubscriptionRefusedException)
            {
                // A witness also refuses a key that has too many calls. If it may not read, the tunnel ends.
                await _bus.Client.Time.PauseAsync(RetryDelay, ended);
            }
            catch (IOException full) when (DiskException.IsNoRoom(full))
            {
                await LocalDisk.WaitForRoomAsync(_bus, _streams.Topic, full, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception error)
            {
                if (!ended.IsCancellationRequested)
                {
                    _shared.Fail(error);
                }

                return;
            }
        }
    }

    private async Task LoadAndHoldAsync(JobDelivery job, CancellationToken ended)
    {
        MessagePosition position = job.Offer.Content is JobContent own ? own.Message.Position : (MessagePosition)job.Offer.Content;
        using MessageDecoder decoder = new(_bus, folder: null);
        Action release = () => { };
        try
        {
            (ReceivedMessage? message, bool isWithheld) = await FetchAsync(position, ended).ConfigureAwait(false);
            if (isWithheld)
            {
                OnWithheld(job, position);
                return;
            }

            if (message is { IsLarge: true })
            {
                message = await LargeJobs
                    .CollectAsync(_bus, new MessageFetcher(_streams), decoder, position, _permits, TryReserveAsync, ended).ConfigureAwait(false);
            }

            _shared.Change(member => member.Worker.OnLoaded(job, message));
            await _bus.Client.Time.PauseAsync(Timeout.InfiniteTimeSpan, ended);
        }
        finally
        {
            release();
        }

        if (job.HasOverrun)
        {
            await _bus.Client.Time.PauseAsync(KeptAfterOverrun, _ending.Token);
        }

        async Task<bool> TryReserveAsync(PublicKey sender, Manifest manifest)
        {
            long needed = Spool.CostOf(manifest);
            if (needed > _bus.Options.SpoolBytesPerSenderMax)
            {
                // As a dead letter, such a job would count as done, and be too large to be kept for a retry.
                return _options.AllowGaps ? false : throw TooLarge(position, needed);
            }

            release = await _budget.TakeAsync(_bus.Client.SenderOf(sender), manifest.Length, ended).ConfigureAwait(false);
            decoder.PartBytesLeft = manifest.Length;
            return true;
        }
    }

    /// <summary>M3: the leader may read a dead letter that this worker may not.</summary>
    private void OnWithheld(JobDelivery job, MessagePosition position)
    {
        SlotsSkipped gap = new(position.Stream, position.Sequence, position.Sequence.Following) { IsWithheld = true };
        if (!_options.AllowGaps)
        {
            throw GapGuard.StopAt(gap, _streams.Topic, _options);
        }

        _shared.Change(member => member.Worker.Skip(job));
        _bus.Client.Notify(gap);
        _options.OnSkipped?.Invoke(gap);
    }

    /// <summary>Returns a job without the parts of a large one, or null if it is deleted or withheld.</summary>
    private async Task<(ReceivedMessage? Job, bool IsWithheld)> FetchAsync(MessagePosition job, CancellationToken cancellationToken)
    {
        Slot slot = new(job.Stream, job.Sequence);
        bool isWithheld = false;
        await _permits.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_lastBatch is { } last && new Slot(last.Header.Id, last.Sequence) == slot
                && job.Index < last.Count && last.NextSelected(job.Index) == job.Index)
            {
                return (MessageDecoder.DecodeWhole(_bus, last[job.Index]), false);
            }

            // A stream waits for the one that it continues, so the end of that one must be known.
            if (_streams.PositionOf(JobId.Of(job)) is null)
            {
                await _streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            }

            Delivery? found = null;
            MessageFetcher fetcher = new(_streams) { OnWithheld = withheld => isWithheld |= withheld == slot };
            await fetcher.FetchAsync([job], delivery => found = delivery, cancellationToken).ConfigureAwait(false);
            _lastBatch = found?.Batch;
            return (found is { } whole ? MessageDecoder.DecodeWhole(_bus, whole) : null, isWithheld);
        }
        finally
        {
            _permits.Release();
        }
    }

    private WorkerSetupException TooLarge(MessagePosition job, long needed) => new(
        FormattableString.Invariant($"The job {job} of '{_streams.Topic}' exceeds this worker's spool limit, and stays open. ")
        + FormattableString.Invariant($"Run a worker with --spool-bytes {needed} (SpoolBytesPerSenderMax in C#), ")
        + "or give the job up with --allow-gaps (AllowGaps).");
}
