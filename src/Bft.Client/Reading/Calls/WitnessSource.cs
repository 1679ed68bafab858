using System.Threading.Channels;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Runs a <see cref="ReceiverDriver"/>, and queues what it delivers.</summary>
internal sealed class WitnessSource : IDeliverySource, IDeliveryOutputs
{
    // bound: the driver's credit for batches, and one gap for each stream between two of its batches
    private readonly Channel<DeliveryInOrder> _deliveries =
        Channel.CreateUnbounded<DeliveryInOrder>(new UnboundedChannelOptions { SingleReader = true, SingleWriter = true });

    private readonly Dictionary<StreamId, QueuedGap> _lastGaps = []; // bound: the topic's streams
    private readonly TaskCompletionSource<Cursor?> _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
#pragma warning disable CA2213 // It has no timer, and a second disposal cancels it again.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private readonly bool _hasForeignStart;
    private Task _running = Task.CompletedTask;

    public WitnessSource(CommitteeView view, CommitteeTracker? committees, ReadPlan plan, CursorStore? cursor, Action<ClientNotice> notify)
    {
        Start = plan.Options.CopyStart(plan.Topic, cursor);
        End = plan.Options.Until;
        _hasForeignStart = plan.Options.HasForeignStart;
        UnconfirmedTips = plan.FoundEnd?.Unconfirmed ?? [];
        Loop = new ReaderLoop(
            view, plan.Topic, plan.Options, notify, setup => new ReceiverDriver(setup, cursor, this, plan.FoundEnd?.PurgedUpTo ?? 0))
        {
            Committees = committees,
        };
    }

    public ReaderLoop Loop { get; }

    public ChannelReader<DeliveryInOrder> Deliveries => _deliveries.Reader;

    public Cursor Start { get; private set; }

    public Cursor? End { get; }

    public IReadOnlyList<UnconfirmedTip> UnconfirmedTips { get; }

    public bool HasReachedEnd => Loop.Driver is ReceiverDriver { HasReachedEnd: true };

    public long WaitingBytes => Loop.Driver.Credit.Bytes;

    /// <summary>Begins to read. A new cursor has saved its start when this returns.</summary>
    public static async Task<IDeliverySource> OpenAsync(BftClient client, ReadPlan plan, CursorFile? cursor, CancellationToken cancellationToken)
    {
        bool isNew = cursor?.Store.IsNew ?? true;
        bool isFromNow = isNew && plan.Options.From == StartFrom.Latest;
        if (cursor is not null && isNew && !isFromNow)
        {
            await cursor.BeginAsync(plan.Options.StartAt ?? new Cursor(plan.Topic)).ConfigureAwait(false);
        }

        WitnessSource source = new(client.Committees.Current, client.Committees, plan, cursor?.Store, client.NotifierFor(plan.Topic));
        source.Run();
        try
        {
            if (isFromNow)
            {
                await source.AwaitStartAsync(cancellationToken).ConfigureAwait(false);
                await (cursor?.BeginAsync(source.Start) ?? Task.CompletedTask).ConfigureAwait(false);
            }

            return source;
        }
        catch
        {
            await source.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    public void Run() => _running = Task.Run(() => Loop.RunAsync(OnEnded, _ending.Token), CancellationToken.None);

    public void OnTaken(long bytes) => Loop.Driver.Credit.Remove(bytes);

    /// <remarks>Bodies that wait are left to the garbage collector, because a reader on another thread may have the first of them.</remarks>
    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    void IDeliveryOutputs.Started(Cursor start) => _started.TrySetResult(start);

    void IDeliveryOutputs.Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        Loop.Committees?.CountBatch();
        if (covered.Batch.IsWithheld)
        {
            // M3: the driver has stopped before it, unless this reader may pass gaps.
            OnTaken(ReceiverDriver.CostOf(covered.Batch));
            Skipped(SlotsSkipped.Withheld(covered.Batch.Reference.Slot));
        }
        else
        {
            _deliveries.Writer.TryWrite(new DeliveryInOrder(covered, isPossibleRepeat));
        }
    }

    public void Skipped(SlotsSkipped gap)
    {
        if (_lastGaps.GetValueOrDefault(gap.Stream)?.TryExtend(gap) != true)
        {
            QueuedGap queued = new(gap);
            _lastGaps[gap.Stream] = queued;
            _deliveries.Writer.TryWrite(new DeliveryInOrder { Gap = queued });
        }
    }

    void IDeliveryOutputs.Purged(Purge purge)
    {
        _lastGaps.Clear();
        _deliveries.Writer.TryWrite(new DeliveryInOrder { Purge = purge });
    }

    void IDeliveryOutputs.BeyondEnd(PositionBeyondEnd position)
    {
        if (!_hasForeignStart)
        {
            Loop.Notify(position);
        }
    }

    private async Task AwaitStartAsync(CancellationToken cancellationToken)
    {
        if (await _started.Task.WaitAsync(cancellationToken).ConfigureAwait(false) is { } start)
        {
            Start = start;
        }
        else
        {
            // The loop has failed before it knew the start, and this throws the reason.
            await Deliveries.Completion.ConfigureAwait(false);
        }
    }

    private void OnEnded(Exception? failure)
    {
        _deliveries.Writer.TryComplete(failure);
        _started.TrySetResult(null);
    }
}
