using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Delivers a topic's batches, gaps and purges from a start to an end, and stops before a saved position would miss one.</summary>
internal sealed class ReceiverDriver : ReaderDriver, IReceiverOwner
{
    private readonly CursorStore? _cursor;
    private readonly IDeliveryOutputs _deliveries;
    private readonly PositionGuard _guard;
    private readonly PositionCheck _positions;
    private readonly ReadingEnd? _until;

    /// <param name="setup">What is read.</param>
    /// <param name="cursor">Says where to go on, and what may have been delivered before (R3).</param>
    /// <param name="deliveries">Takes what is read.</param>
    /// <param name="knownPurge">X6: the counter up to which a search for the end has found the topic purged.</param>
    public ReceiverDriver(ReaderSetup setup, CursorStore? cursor, IDeliveryOutputs deliveries, ulong knownPurge = 0)
        : base(setup, new ByteCredit(setup.Options.QueueBytesMax), watchesAll: setup.Options.RequireQuorum)
    {
        Cursor start = setup.Options.CopyStart(setup.Topic, cursor);
        _cursor = cursor;
        _deliveries = deliveries;
        _guard = new PositionGuard(setup.Topic, setup.Options, cursor);
        _positions = new PositionCheck(setup.Committee.Size);
        _until = setup.Options.Until is { } end ? new ReadingEnd(start, end) : null;
        Purges = new PurgeWatch(setup, cursor, knownPurge, OnPurged);
        Begin(setup.Options.From == StartFrom.Latest && cursor?.IsNew != false ? null : start);
    }

    private ReceiverDriver(ReaderSetup setup, ReceiverDriver previous)
        : base(setup, previous.Credit, watchesAll: setup.Options.RequireQuorum)
    {
        _cursor = previous._cursor;
        _deliveries = previous._deliveries;
        _guard = previous._guard;
        _positions = new PositionCheck(setup.Committee.Size);
        _until = previous._until;
        Purges = previous.Purges.MoveTo(setup, OnPurged);
        Begin(previous.Role?.ToDelivered());
    }

    public override PurgeWatch Purges { get; }

    /// <summary>Whether all is delivered that lies before the end which the options name.</summary>
    public bool HasReachedEnd => _until is { IsReached: true };

    public override bool IsOver => HasReachedEnd && Purges.IsSettled;

    public override int TicksUntilDue => Receiver is { IsIdle: true } ? TickSchedule.Idle : 1;

    /// <summary>For the simulator's checkers. It is null until the start is known.</summary>
    public ReceiverRole? Role => Receiver?.Role;

    /// <summary>What a delivered batch counts for until the application is done with it, in bytes.</summary>
    public static long CostOf(VerifiedBatch batch) => batch.Body.Length + Receiver.BatchOverheadBytes;

    /// <summary>The tips of a witness that wait to be verified, for the simulator's checkers.</summary>
    public int WaitingTipsOf(WitnessIndex witness) => Receiver?.Tips.WaitingOf(witness) ?? 0;

    /// <summary>The application is done with batches that cost so much. It may be called on any thread.</summary>
    public void OnTaken(long bytes) => Credit.Remove(bytes);

    public override ReceiverDriver MoveTo(Committee next, ulong chance) => new(Leave(next, chance), this);

    public override void OnOpened(WitnessIndex witness, SubscriptionChannel channel)
    {
        // A reader with an end has compared its position with that end.
        if (channel == SubscriptionChannel.Tips && _until is null && Role is { } role)
        {
            _positions.OnAsked(witness, role.ToDelivered());
        }

        base.OnOpened(witness, channel);
    }

    public override void OnTick(long nowMs)
    {
        Calls.OnTick(nowMs);
        if (Listing is { } listing)
        {
            listing.OnTick();
            OnListingChanged(listing);
        }
        else
        {
            Receiver!.OnTick();
        }
    }

    bool IReceiverOwner.Wants(StreamId stream) => true;

    void IReceiverOwner.OnListed(WitnessIndex from, QuorumCertificate tip) =>
        _positions.OnTip(from, tip.Batch.Stream, isOpen: !Setup.Committee.IsBeforeRestore(tip.Epoch));

    /// <summary>R10: looks for positions that the witnesses have not reached.</summary>
    void IReceiverOwner.OnListEnd(WitnessIndex from)
    {
        bool isPurged = PositionCheck.IsPurged(Purges.Counter, Purges.Seen, IsAfterRestore);
        if (_positions.OnListed(from, stream => Role!.ListedTipOf(from, stream), isPurged) is not [_, ..] lost)
        {
            return;
        }

        _guard.OnAhead(Array.FindAll(lost, batch => _positions.IsOpen(batch.Stream)));
        if (!IsStopped() && !(IsAfterRestore && _cursor?.TryNoteLoss(lost) == false))
        {
            _deliveries.BeyondEnd(new PositionBeyondEnd(Setup.Topic, lost) { IsAfterRestore = IsAfterRestore });
        }
    }

    void IReceiverOwner.OnGap(SlotsSkipped gap)
    {
        _guard.OnGap(gap, Setup.Committee.Restores.Count);
        if (!IsStopped())
        {
            _deliveries.Skipped(gap);
            _until?.OnSkipped(gap);
        }
    }

    void IReceiverOwner.OnBatch(ReceivedBatch delivery)
    {
        VerifiedBatch batch = delivery.Batch;
        BatchStatement statement = batch.Statement.Statement;
        if (batch.IsWithheld)
        {
            // M3: a saved position does not pass withheld dead letters, because its reader may get the right later.
            _guard.OnWithheld(SlotsSkipped.Withheld(batch.Reference.Slot));
        }

        if (IsStopped())
        {
            batch.BodyOwner?.Dispose();
            return;
        }

        _guard.OnDelivered(batch.Reference.Stream);
        if (_until?.Admit(statement) == false)
        {
            batch.BodyOwner?.Dispose();
            return;
        }

        Credit.Add(CostOf(batch));
        _deliveries.Deliver(delivery, MayBeRepeat(statement));
    }

    protected override void OnListingChanged(TipListing listing)
    {
        if (listing.Tips.IsComplete)
        {
            Cursor start = listing.Tips.ToCursor(Setup.Topic);
            _deliveries.Started(start);
            BeginReceiving(start, this);
        }
    }

    /// <summary>Without a start, the reader begins at what the witnesses have now.</summary>
    private void Begin(Cursor? start)
    {
        if (start is null)
        {
            BeginListing();
        }
        else
        {
            BeginReceiving(start, this);
        }
    }

    private void OnPurged(Purge purge)
    {
        _deliveries.Purged(purge);
        _until?.OnPurged(purge);
    }

    /// <summary>R12: tells the host as soon as the guard has stopped the reader.</summary>
    private bool IsStopped()
    {
        if (_guard.TakeNewStop() is { } stop)
        {
            Setup.Outputs.Stopped(stop);
        }

        return _guard.IsStopped;
    }

    /// <summary>B6: the reader has dropped its positions in the streams that a lost purge has brought back.</summary>
    private bool MayBeRepeat(BatchStatement batch) => _cursor?.MayBeRepeat(batch.Header.Id, batch.Sequence) == true
        || (Purges.Seen > 0 && batch.Header.Incarnation.Counter <= Purges.Seen);
}
