using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Threading.Channels;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Client;

/// <summary>One thing that happened to a subscription, for its driver to decide about.</summary>
internal delegate void ReceiverInput(ReceiverDriver driver);

/// <summary>A batch on its way to the application, or a purge or a gap in its place among the batches.</summary>
internal readonly record struct DeliveryInOrder(
    ReceivedBatch Covered, bool IsPossibleRepeat, Purge? Purge = null, QueuedGap? Gap = null)
{
    public Placement? Placement { get; init; }

    /// <summary>The batch's place in a cursor.</summary>
    public Slot CursorSlot => Placement?.CursorSlot ?? Covered.Batch.Reference.Slot;
}

/// <summary>Owns a subscription's driver: one task feeds it and does what it decides. Everything else talks to it through a bounded channel.</summary>
internal sealed class SubscriberLoop : IReceiverOutputs, IDeliverySource
{
    private const int InputsMax = 1024;
    private static readonly TimeSpan TellTime = TimeSpan.FromSeconds(2);

    private readonly Allowance[] _allowances;
    private readonly Topic _topic;
    private readonly Action<ClientNotice> _notify;
    private readonly Action<SlotsSkipped>? _onSkipped;
    private readonly bool _reportsSkips;
    private readonly Dictionary<StreamId, QueuedGap> _lastGaps = []; // bound: the topic's streams
    private readonly ReadingEnd? _until;
    private readonly Channel<ReceiverInput> _inputs = Channel.CreateBounded<ReceiverInput>(new BoundedChannelOptions(InputsMax) { SingleReader = true });
    private readonly Channel<DeliveryInOrder> _deliveries = Channel.CreateUnbounded<DeliveryInOrder>(new UnboundedChannelOptions { SingleReader = true, SingleWriter = true });
    private readonly TaskCompletionSource<Cursor> _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<SubscribeSession> _open = [];
    private readonly List<Task> _running = []; // also those that were closed, until they are over
    private IReadOnlyList<WitnessConnection> _connections;
    private long[] _bytesReceived; // from each witness, at the last tick
    private SessionOpener _session;
    private WriteBackSender _writeBacks;
    private SubscriptionException? _end;
    private CancellationToken _ending;

    public SubscriberLoop(
        IReadOnlyList<WitnessConnection> connections, SessionOpener session, Committee committee, Topic topic, SubscriptionOptions options, CursorStore? cursor, Action<ClientNotice> notify)
    {
        _allowances = [.. Enumerable.Range(0, CommitteeSize.Max).Select(_ => new Allowance())];
        _topic = topic;
        _notify = notify;
        _reportsSkips = options is { IsEndSearch: false, IsTailSearch: false, ExpectsGaps: false };
        _onSkipped = options.OnSkipped;
        IsFollowed = options.IsFollowed;
        _until = options.Until is { } end ? new ReadingEnd(cursor?.Cursor ?? options.StartAt ?? new Cursor(topic), end) : null;
        Use(connections, session);
        options = options with { FirstServing = options.FirstServing ?? ChooseFirst(connections) };
        Driver = new ReceiverDriver(committee, RememberedSignatures.Instance, topic, cursor, options, NewChance(), this);
    }

    public ReceiverDriver Driver { get; private set; }

    public SubjectFilter? Filter => Driver.Filter;

    public long WaitingBytes => Driver.Credit.Bytes;

    public bool IsFollowed { get; }

    public bool HasReachedEnd => _until is { IsReached: true };

    /// <summary>Knows the newest committee. Without it, the loop stays with the first. Set before the loop runs.</summary>
    public CommitteeTracker? Committees { get; init; }

    /// <summary>Returns a random witness that has not failed lately, or null if all have.</summary>
    /// <remarks>A queue fetches with many short subscriptions, and each would wait anew for a witness that hangs.</remarks>
    public static WitnessIndex? ChooseFirst(IReadOnlyList<WitnessConnection> connections) =>
        connections.Where(connection => !connection.IsAvoided).Shuffle().FirstOrDefault()?.Witness;

    /// <summary>What a witness may cost by frames that serve nothing, over all its sessions here.</summary>
    public Allowance AllowanceOf(WitnessIndex witness) => _allowances[witness.Value];

    /// <summary>In order; at most as many bytes as <see cref="ByteCredit"/> lets in. Completes with the reason why the subscription ended.</summary>
    public ChannelReader<DeliveryInOrder> Deliveries => _deliveries.Reader;

    /// <summary>Where "from now on" is; comes only to a subscription that begins there.</summary>
    public Task<Cursor> StartedFrom => _started.Task;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        Exception? end = null;
        using CancellationTokenSource ended = new();
        _ending = ended.Token;

        // If the channel is full, the loop is about to look anyway.
        using TickTimer ticks = new(TimeProvider.System, () => _inputs.Writer.TryWrite(static _ => { }));
        try
        {
            _inputs.Writer.TryWrite(static _ => { });
            while (await _inputs.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                while (_inputs.Reader.TryRead(out ReceiverInput? input))
                {
                    for (int due = ticks.Take(); due > 0; due--)
                    {
                        OnTick(Driver);
                    }

                    input(Driver);
                    if (_end is not null)
                    {
                        throw _end;
                    }

                    if ((_until is { IsReached: true } && Driver.Purges.IsSettled) || Driver.FoundEnd is not null)
                    {
                        return;
                    }
                }

                ticks.Plan(Driver.TicksUntilDue);
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed.
        }
        catch (Exception reason)
        {
            // Nothing ends a subscription in silence: the enumeration throws it.
            end = reason;
        }
        finally
        {
            _inputs.Writer.TryComplete();
            _deliveries.Writer.TryComplete(end);
            if (end is not null && _started.TrySetException(end))
            {
                // Mostly nobody awaits it: the enumeration throws the same.
                _ = _started.Task.Exception;
            }

            if (end is ForkException)
            {
                // The witnesses are being told (C2); the application knows already. Disposing waits for it.
                await Task.Delay(TellTime, CancellationToken.None).ConfigureAwait(false);
            }

            await ended.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(_running).ConfigureAwait(false);
        }
    }

    public void OnTaken(long bytes) => Driver.OnTaken(bytes);

    /// <summary>Waits while the loop has more to do than it may queue.</summary>
    public async ValueTask PostAsync(ReceiverInput input, CancellationToken cancellationToken)
    {
        try
        {
            await _inputs.Writer.WriteAsync(input, cancellationToken).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            // The subscription has ended: nothing matters any more.
        }
    }

    /// <summary>The same for one session: nothing of a session that the driver closed reaches it. On the loop.</summary>
    public bool IsOpen(SubscribeSession session) => _open.Contains(session);

    /// <summary>A session is over by itself. On the loop.</summary>
    public void OnOver(SubscribeSession session) => _open.Remove(session);

    void IReceiverOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel)
    {
        SubscribeSession opened = new(_connections.First(connection => connection.Witness == witness), _session, this, start, channel, _ending);
        _open.Add(opened);
        _running.RemoveAll(task => task.IsCompleted);
        _running.Add(Task.Run(opened.RunAsync, CancellationToken.None));
    }

    void IReceiverOutputs.Close(WitnessIndex witness, SubscriptionChannel channel)
    {
        SubscribeSession closed = _open.Single(session => session.Witness == witness && session.Channel == channel);
        _open.Remove(closed);
        closed.End();
    }

    void IReceiverOutputs.HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames)
    {
        _running.RemoveAll(task => task.IsCompleted);
        _running.Add(_writeBacks.Send(witness, frames, _ending));
    }

    void IReceiverOutputs.Started(Cursor start) => _started.TrySetResult(start);

    void IReceiverOutputs.Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        Committees?.CountBatch();
        if (_until?.Admit(covered.Batch.Statement.Statement) == false)
        {
            Driver.OnTaken(ReceiverDriver.CostOf(covered.Batch));
            covered.Batch.BodyOwner?.Dispose();
            return;
        }

        if (covered.Batch is { IsWithheld: true, Reference: var withheld })
        {
            // M3: the driver has stopped before it, unless this reader may pass gaps.
            Driver.OnTaken(ReceiverDriver.CostOf(covered.Batch));
            ((IReceiverOutputs)this).Notify(
                new SlotsSkipped(withheld.Stream, withheld.Sequence, withheld.Sequence.Following) { IsWithheld = true });
            return;
        }

        _deliveries.Writer.TryWrite(new DeliveryInOrder(covered, isPossibleRepeat));
    }

    void IReceiverOutputs.Purged(Purge purge)
    {
        _lastGaps.Clear();
        _deliveries.Writer.TryWrite(new DeliveryInOrder(default!, false, purge));
        _until?.OnPurged(purge);
    }

    void IReceiverOutputs.Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence) => _end = new ForkException(_topic, fork, evidence);

    void IReceiverOutputs.Stopped(SubscriptionException reason) => _end ??= reason;

    void IReceiverOutputs.Refused(string why, bool isOutOfCalls) =>
        _end = new SubscriptionRefusedException(_topic, why) { IsOutOfCalls = isOutOfCalls };

    void IReceiverOutputs.Notify(ClientNotice notice)
    {
        if (notice is WitnessLost lost)
        {
            _connections.FirstOrDefault(connection => connection.Witness == lost.Witness)?.OnLost();
        }

        if (_reportsSkips || notice is not SlotsSkipped)
        {
            _notify(notice);
        }

        if (notice is SlotsSkipped skipped)
        {
            _onSkipped?.Invoke(skipped);
            if (IsFollowed && _lastGaps.GetValueOrDefault(skipped.Stream)?.TryExtend(skipped) != true)
            {
                QueuedGap gap = _lastGaps[skipped.Stream] = new QueuedGap(skipped);
                _deliveries.Writer.TryWrite(new DeliveryInOrder(default!, false, Gap: gap));
            }

            _until?.OnSkipped(skipped);
        }
    }

    private static ulong NewChance() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    [MemberNotNull(nameof(_connections), nameof(_bytesReceived), nameof(_session), nameof(_writeBacks))]
    private void Use(IReadOnlyList<WitnessConnection> connections, SessionOpener session)
    {
        (_connections, _session) = (connections, session);
        _bytesReceived = [.. connections.Select(connection => connection.BytesReceived)];
        _writeBacks = new WriteBackSender(connections, session, PostAsync, AllowanceOf);
    }

    private void OnTick(ReceiverDriver driver)
    {
        if (Committees?.Current is { } view && view.Session != _session)
        {
            Driver = driver = driver.MoveTo(view.Committee, NewChance());
            Use(view.Connections, view.Session);
        }

        for (int i = 0; i < _bytesReceived.Length; i++)
        {
            long more = _connections[i].BytesReceived - _bytesReceived[i];
            if (more > 0)
            {
                _bytesReceived[i] += more;
                driver.OnBytes(_connections[i].Witness, more);
            }
        }

        driver.OnTick(Environment.TickCount64);
    }
}
