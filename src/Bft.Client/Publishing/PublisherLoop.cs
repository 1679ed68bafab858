using System.Security.Cryptography;
using System.Threading.Channels;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>One thing that happened to a publisher, for its driver to decide about.</summary>
internal delegate void PublisherInput(PublisherDriver driver);

/// <summary>Owns a publisher's driver: one task feeds it and does what it decides. Everything else talks to it through a bounded channel.</summary>
internal sealed class PublisherLoop : IPublisherOutputs
{
    private const int InputsMax = 1024;

    /// <summary>The largest commit that the loop may perform on its own thread. Unit: bytes.</summary>
    private const long OwnCommitBytesMax = 256 * 1024;

    /// <summary>Each so many busy publishers make all of them wake one tick less often, because switching is what they cost.</summary>
    private const int PublishersPerTick = 64;

    private const int TicksAtOnceMax = 10;

    private static readonly TimeSpan SpacingMax = TimeSpan.FromMilliseconds(60);

    private static int _running;

    private readonly Committee _committee;
    private readonly Topic _topic;
    private readonly TimeProvider _time;
    private readonly BatchFiller _filler;
    private readonly Action<ClientNotice> _notify;
    private readonly bool _hasJournal;
    private readonly Channel<PublisherInput> _inputs = Channel.CreateBounded<PublisherInput>(new BoundedChannelOptions(InputsMax) { SingleReader = true });
    private readonly PublisherDriver _driver;
    private readonly HandOverDelay _handOver;
    private readonly Predicate<int> _fits;
    private readonly PublisherInput _onWoken;
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<bool> _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Slot? _lastInJournal;
    private SendQueue?[] _queues = []; // by index
    private PublishException? _end;
    private TaskCompletionSource? _left;
    private (JournalCommit Commit, Task Done)? _flushing;
    private long _earlierMessages;
    private int _isWoken;
    private long _leftAt; // the last batch
    private Slot _sent; // the batch that was given to a witness last, and
    private long _sentAt; // when
    private TimeSpan _certifyTime; // of the last batch
    private bool _hasTicked;
    private QuorumCertificate? _newCertificate; // until its first hand-over has left

    public PublisherLoop(
        Committee committee, ISigner signer, Topic topic, BatchFiller filler, PublisherJournal? journal, Action<ClientNotice> notify,
        StreamReuse reuse = StreamReuse.None, TimeProvider? time = null)
    {
        _time = time ?? TimeProvider.System;
        _committee = committee;
        _topic = topic;
        _filler = filler;
        _notify = notify;
        _hasJournal = journal is not null;
        _handOver = new HandOverDelay(committee.Limits.WindowSlots);
        _onWoken = _ => Volatile.Write(ref _isWoken, 0);
        _driver = new PublisherDriver(
            committee, topic, signer, RememberedSignatures.Instance, PublisherTimeouts.Default, journal,
            () => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)), _time.WallMs, this)
        {
            Reuse = reuse,
            OnDropped = () => notify(new JournalTrouble(
                topic, $"The journal of '{topic}' held uncertified messages from before a purge or restore. They are not published again.")),
        };
        _fits = length => _driver.WhyMustWait(length) is null;
        _lastInJournal = _driver.Uncovered.LastOrDefault()?.Reference.Slot;
        _earlierMessages = _driver.Uncovered.Sum(batch => (long)batch.Statement.Statement.Body.MessageCount);
        if (_lastInJournal is null)
        {
            _resumed.SetResult(!_driver.Recovery.FollowsRefusal);
        }
    }

    /// <summary>One per witness, in the order of their index. Set before the loop runs, or on its task.</summary>
    public IReadOnlyList<PublisherLink> Links
    {
        get;
        set
        {
            field = value;
            _queues = [.. Enumerable.Range(0, CommitteeSize.Max).Select(index => value.FirstOrDefault(link => link.Witness.Value == index)?.Queue)];
        }
    } = [];

    /// <summary>Finds out why nothing is certified. Set before the loop runs.</summary>
    public StallCheck? StallCheck { get; set; }

    /// <inheritdoc cref="PublisherDriver.MayBePurged"/>
    public Func<bool>? MayBePurged { get => _driver.MayBePurged; init => _driver.MayBePurged = value; }

    /// <summary>Learns of each certificate before the application does.</summary>
    public OwnBatches? OwnBatches { get; init; }

    public Action? OnCertified { get; init; }

    /// <summary>The stream that batches go to now; null before there is one.</summary>
    public StreamHeader? Header => _driver.Header;

    /// <inheritdoc cref="Publisher.Completion"/>
    public Task Completion => _completion.Task;

    /// <summary>P8: a lost release only costs a stream, so the end waits long only for witnesses that were slow.</summary>
    public TimeSpan ReleaseTimeout => TimeSpan.FromSeconds(Math.Clamp(4 * _certifyTime.TotalSeconds, 1, 10));

    /// <inheritdoc cref="Publisher.Resumed"/>
    public Task<bool> Resumed => _resumed.Task;

    private TimeSpan Now => _time.GetElapsedTime(0);

    /// <inheritdoc cref="PublisherDriver.RepliesOf"/>
    public PublishReplies RepliesOf(WitnessIndex witness) => _driver.RepliesOf(witness);

    /// <summary>Runs until cancelled, or the stream ends for good; then everything that is not certified fails.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        Exception? end = null;
        using TickTimer ticks = new(_time, Wake);
        Interlocked.Increment(ref _running);
        try
        {
            ticks.Plan(1);
            while (_end is null && await _inputs.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                Tick(ticks);
                for (int i = 0; i < InputsMax && _inputs.Reader.TryRead(out PublisherInput? input); i++)
                {
                    input(_driver);
                }

                Fill();
                Seal();
                if (_handOver.Deadline <= Now)
                {
                    FlushHandOvers();
                }

                StallCheck?.Look(isWaiting: _driver.InFlight > 0, _time.MonotonicMs);
                if (_left is not null && !_driver.IsLeaving)
                {
                    _left.TrySetResult();
                }

                int atOnce = Math.Min(Volatile.Read(ref _running) / PublishersPerTick, TicksAtOnceMax);
                ticks.Plan(Math.Max(atOnce, _filler.IsFilling ? 1 : _driver.TicksUntilDue), _handOver.Deadline - Now);
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed.
        }
        catch (Exception cause) when (cause is DiskException or JournalPoisonedException)
        {
            end = new PublisherJournalException(_topic, cause);
        }
        catch (Exception reason)
        {
            // Whoever waits for something, or sends, is told.
            end = reason;
        }
        finally
        {
            end = _end ?? end;
            _resumed.TrySetResult(false);
            _inputs.Writer.TryComplete();
            _filler.Close(end ?? PublisherClosedException.Unsigned(_topic));
            IReadOnlyList<(object? Ticket, bool IsDurable)> tickets = _driver.End();
            Interlocked.Decrement(ref _running);

            bool isClosed = false;
            try
            {
                // Nobody is told that something is kept before it is.
                isClosed = await TryCloseAsync().ConfigureAwait(false);
            }
            finally
            {
                foreach ((object? ticket, bool isDurable) in tickets)
                {
                    ((PendingBatch?)ticket)?.Fail(end ?? PublisherClosedException.Signed(_topic, _hasJournal && (isDurable || isClosed)));
                }

                _ = end is null ? _completion.TrySetResult() : _completion.TrySetException(end);
                _ = _completion.Task.Exception; // Nobody has to await it, so it counts as observed.
            }
        }
    }

    /// <summary>Runs the links until cancelled. E9: after a change of committee, the stream continues on links to the new members.</summary>
    /// <param name="committees">Knows the newest committee.</param>
    /// <param name="view">The committee of the present links.</param>
    /// <param name="link">Sets <see cref="Links"/> for a committee.</param>
    /// <param name="cancellationToken">The publisher ends.</param>
    public async Task RunLinksAsync(CommitteeTracker committees, CommitteeView view, Action<CommitteeView> link, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            using (CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, view.Replaced))
            {
                await Task.WhenAll(Links.Select(one => Task.Run(() => one.RunAsync(over.Token), CancellationToken.None))).ConfigureAwait(false);
            }

            // The old links have ended, so the driver has all their inputs before this one.
            Epoch before = view.Committee.Epoch;
            CommitteeView next = view = committees.Current;
            TaskCompletionSource moved = new(TaskCreationOptions.RunContinuationsAsynchronously);
            await PostAsync(Move, CancellationToken.None).ConfigureAwait(false);
            await moved.Task.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            void Move(PublisherDriver driver)
            {
                if (!cancellationToken.IsCancellationRequested)
                {
                    if (next.Committee.Epoch != before)
                    {
                        driver.OnCommittee(next.Committee);
                    }

                    link(next);
                    moved.SetResult();
                }
            }
        }
    }

    /// <summary>Waits while the loop has more to do than it may queue: that slows one witness's reader, and nobody else.</summary>
    public async ValueTask PostAsync(PublisherInput input, CancellationToken cancellationToken)
    {
        try
        {
            await _inputs.Writer.WriteAsync(input, cancellationToken).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            // The publisher has ended: nothing matters any more.
        }
    }

    /// <summary>P8: releases the stream if it can, and completes when a quorum knows that.</summary>
    public async Task LeaveAsync()
    {
        TaskCompletionSource left = new(TaskCreationOptions.RunContinuationsAsynchronously);
        if (_driver.Reuse != StreamReuse.None)
        {
            await PostAsync(Leave, CancellationToken.None).ConfigureAwait(false);
            await Task.WhenAny(left.Task, Completion).ConfigureAwait(false);
        }

        void Leave(PublisherDriver driver)
        {
            _left = left;
            driver.Leave();
        }
    }

    /// <summary>Signs what is queued, as far as the stream's window allows (P4), so that the journal has it at the end.</summary>
    public async Task SignQueuedAsync()
    {
        TaskCompletionSource signed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await PostAsync(Sign, CancellationToken.None).ConfigureAwait(false);
        await Task.WhenAny(signed.Task, Completion).ConfigureAwait(false);

        void Sign(PublisherDriver driver)
        {
            Fill(isEnding: true);
            signed.SetResult();
        }
    }

    /// <summary>There is something to take from the filler.</summary>
    public void Wake()
    {
        if (Interlocked.Exchange(ref _isWoken, 1) == 0 && !_inputs.Writer.TryWrite(_onWoken))
        {
            // The channel is full, so the loop is about to look anyway.
            Volatile.Write(ref _isWoken, 0);
        }
    }

    void IPublisherOutputs.Send(WitnessIndex to, IPublishRequest frame)
    {
        if (frame is CertifiedFrame handOver && _newCertificate is { } newest && handOver.Certificate.Equals(newest.Bytes))
        {
            _queues[to.Value]!.AddHandOver(handOver, newest.Batch.Stream);
        }
        else
        {
            _queues[to.Value]!.Add(frame);
        }
    }

    void IPublisherOutputs.Send(WitnessIndex to, BatchFrame batch, Slot slot)
    {
        if (slot != _sent)
        {
            _sent = slot;
            _sentAt = _time.GetTimestamp();
        }

        BatchFrame frame = _handOver.IsDeferring ? batch with { DefersCertificate = true } : batch;
        _queues[to.Value]!.Add(frame, slot, _driver.IsCovered, _handOver.MayPass);
    }

    void IPublisherOutputs.Shown(WitnessIndex by, Slot tip) => _queues[by.Value]!.DropUpTo(tip);

    void IPublisherOutputs.Covered(CoveredBatch covered, ArraySegment<VerifiedStatement> upToCertificate, object? ticket)
    {
        _newCertificate = covered.Certificate.Certificate;
        StallCheck?.OnCertified();
        OnCertified?.Invoke();
        OwnBatches?.OnCertified(
            _topic, covered.Batch.Reference.Slot, covered.Batch.Statement.Statement.Header.Incarnation.Counter);
        if (covered.Batch.Reference.Slot == _lastInJournal)
        {
            _resumed.TrySetResult(true);
        }

        PendingBatch? pending = (PendingBatch?)ticket;
        if (pending is not null)
        {
            _certifyTime = _time.GetElapsedTime(pending.Times.Taken);
            ClientTelemetry.OnCertified(pending.Times, covered.Batch.Reference.Slot == _sent ? _sentAt : null);
        }

        _handOver.OnCertificate(Now, _certifyTime, hasMessages: _filler.IsFilling || _driver.InFlight > 0);
        bool isBodyKept = pending is { IsBodyKept: true };
        pending?.Complete(new CertifiedBatch(covered.Batch, isBodyKept, covered.Certificate, upToCertificate, _committee.Limits));
        if (!isBodyKept)
        {
            covered.Batch.BodyOwner!.Dispose();
        }
    }

    void IPublisherOutputs.Refused(WitnessIndex by, Refusal refusal) => StallCheck?.OnRefusal(by, refusal, _time.MonotonicMs);

    void IPublisherOutputs.Asking(int answers, int needed) => _notify(new WitnessesAsked(_topic, answers, needed));

    void IPublisherOutputs.Opened(StreamHeader stream, StartReason reason, string why)
    {
        if (stream.Id != _lastInJournal?.Stream)
        {
            _resumed.TrySetResult(false);
        }

        _notify(new IncarnationOpened(_topic, stream.Incarnation, why)
        {
            IsAfterReset = reason is StartReason.ClusterReset or StartReason.Restored,
            EarlierMessages = _earlierMessages,
        });
        _earlierMessages = 0;
    }

    void IPublisherOutputs.Misbehaved(WitnessIndex witness, string what)
    {
        // The link that read it has said so, and ends.
    }

    void IPublisherOutputs.Ended(PublishException reason) => _end = reason;

    private void Tick(TickTimer ticks)
    {
        for (int due = ticks.Take(); due > 0; due--)
        {
            _hasTicked = true;
            _driver.OnTick(_time.WallMs);
        }
    }

    private void FlushHandOvers()
    {
        _handOver.OnHandedOver();
        if (_newCertificate is not null)
        {
            _newCertificate = null;
            Array.ForEach(_queues, static queue => queue?.Flush());
        }
    }

    /// <summary>Seals batches: full ones at once, another when it may leave (P4 is the end of it).</summary>
    private void Fill(bool isEnding = false)
    {
        while (_filler.TryTake(isEnding || MayLeaveUnfilled(), _fits, out FilledBatch filled))
        {
            _leftAt = _time.GetTimestamp();
            _handOver.OnBatch(Now);
            if (filled.Builder.BodyLength > SendQueue.CarrierBytesMax)
            {
                // This batch cannot carry the certificate, which therefore need not wait for its flush.
                FlushHandOvers();
            }

            try
            {
                _driver.Submit(filled.Builder, filled.Pending);
                filled.Pending.Times = (_leftAt, _time.GetTimestamp());
            }
            catch (Exception refused)
            {
                // The key may be somewhere else, and not sign: neither filler nor driver knows of this batch then.
                filled.Pending.Fail(refused is DiskException or JournalPoisonedException ? new PublisherJournalException(_topic, refused) : refused);
                throw;
            }

            _filler.GiveBack(filled.Builder);
        }

        _hasTicked = false;
    }

    /// <summary>
    /// A batch costs witnesses much the same whatever is in it, so that two half as large take longer than one: the next one waits for the certificate of the last, but where that is far away. Where others wait
    /// to send, it grows until the next tick.
    /// </summary>
    private bool MayLeaveUnfilled()
    {
        if (_filler.IsBetterFull && !_hasTicked)
        {
            return false;
        }

        if (_driver.InFlight > 0)
        {
            // The batches are spread over the round trip, so that no message waits long for the next one.
            TimeSpan spacing = TimeSpan.FromTicks(Math.Clamp(
                _certifyTime.Ticks / _filler.PipelineDepth, PublisherOptions.BatchSpacing.Ticks, SpacingMax.Ticks));
            return _driver.InFlight < _filler.PipelineDepth && _time.GetElapsedTime(_leftAt) >= spacing;
        }

        _filler.AwaitRow();
        return true;
    }

    private void Seal()
    {
        if (_flushing is not null || _driver.Seal() is not { } commit)
        {
            return;
        }

        // A small commit with nothing behind it gathers nothing: changing threads would cost more than its flush.
        if (commit.Bytes <= OwnCommitBytesMax && (_driver.InFlight == 1 || !_inputs.Reader.TryPeek(out _)))
        {
            commit.Perform();
            _driver.OnCommitted(commit);
        }
        else
        {
            _flushing = Flush(commit);
        }
    }

    /// <summary>On another thread: batches fill while the disk works.</summary>
    private (JournalCommit Commit, Task Done) Flush(JournalCommit commit) => (commit, Task.Run(() => PerformAsync(commit)));

    private async Task PerformAsync(JournalCommit commit)
    {
        Exception? failure = null;
        try
        {
            commit.Perform();
        }
        catch (Exception cause) when (cause is DiskException or JournalPoisonedException)
        {
            failure = cause;
        }

        await PostAsync(driver => OnFlushed(commit, failure, driver), CancellationToken.None).ConfigureAwait(false);
    }

    private void OnFlushed(JournalCommit commit, Exception? failure, PublisherDriver driver)
    {
        if (failure is not null)
        {
            throw new PublisherJournalException(_topic, failure);
        }

        _flushing = null;
        driver.OnCommitted(commit);
    }

    /// <returns>False when the journal could not be closed.</returns>
    private async Task<bool> TryCloseAsync()
    {
        try
        {
            if (_flushing is { } under)
            {
                await under.Done.ConfigureAwait(false);
                _driver.OnCommitted(under.Commit);
            }

            _driver.CloseJournal();
            return true;
        }
        catch (Exception cause) when (cause is DiskException or JournalPoisonedException or InvalidOperationException)
        {
            // As after a crash: what left was durable before it left.
            _notify(new JournalTrouble(_topic, $"The journal could not be closed: {cause.Message}"));
            return false;
        }
    }
}
