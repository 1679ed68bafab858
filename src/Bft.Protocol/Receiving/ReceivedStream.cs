using Bft.Crypto;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receiving;

/// <summary>One stream as its receiver knows it. Bounded: it holds statements of less than two windows, and a tip per witness.</summary>
internal sealed class ReceivedStream(StreamId id, CursorPosition start, Committee committee, ReceiverOptions options)
{
    private readonly List<BufferedBatch> _buffer = [];
    private readonly Sequence?[] _tips = new Sequence?[committee.IndexEnd];
    private readonly List<ReceivedStream> _followers = [];
    private BackOff _handOver = new(options.HandOverTicks, options.RetryMaxTicks);
    private BackOff _lag = new(options.LagTicks, options.RetryMaxTicks);
    private CertifiedRange? _lastRange;
    private Sequence? _goal;
    private long _turnEnd;
    private bool _isOfTopic = start.Next > Sequence.Zero;
    private Sequence? _linked; // the highest slot that a covered link or a known end leads to
    private bool _isWanted; // it was asked for, and nothing came of that yet
    private Digest? _last =
#if PLANTED
        Planted.Is("cursor-forgets-its-digest") ? null :
#endif
        start.Last == default || start.MessagesTaken > 0 ? null : start.Last;

    public StreamId Id => id;

    /// <summary>Where the reader began.</summary>
    public CursorPosition Start => start;

    /// <summary>X6: the counter of its incarnation, once a statement or a link has shown it.</summary>
    public ulong? Counter { get; set; }

    /// <summary>The slot delivered next.</summary>
    public Sequence Next { get; private set; } = start.Next;

    public CursorPosition Position => new(Next, _last ?? default);

    /// <summary>The slot above the highest one whose statement is here.</summary>
    public Sequence End => new(Next.Value + (ulong)_buffer.Count);

    /// <summary>The batch delivered next, when its statement is here.</summary>
    public BufferedBatch? Head => _buffer.Count > 0 ? _buffer[0] : null;

    /// <summary>Another window of statements fits.</summary>
    public bool HasRoom => _buffer.Count < committee.Limits.WindowSlots;

    /// <summary>The highest slot known certified: by a tip, or as the target of a covered link.</summary>
    public Sequence? Certified { get; private set; }

    /// <summary>What was served and not taken, and why; null when there is no such thing.</summary>
    public WantedReason? Starved { get; set; }

    /// <summary>R4: what a correct witness stored some time ago, for the tips of others to be compared with.</summary>
    public Sequence? StoredBefore { get; set; }

    /// <summary>R4: what the witnesses say about the stream's lower end; null until one names a floor.</summary>
    public StreamFloors? Floors { get; private set; }

    /// <summary>Whether the role looks at it on ticks.</summary>
    public bool IsWatched { get; set; }

    public WitnessIndex? Server { get; set; }

    /// <summary>The slot of the last body that the serving witness has sent in its present call, taken or not.</summary>
    public Sequence? LastSent { get; set; }

    /// <summary>The highest tip proven with its certificate, for what it says about a slot that is not served yet (R4).</summary>
    public VerifiedCertificate? HighestTip { get; private set; }

    /// <summary>R2: what the first batch links to; null when it links to nothing or is not known yet.</summary>
    public (ReceivedStream Stream, Sequence Sequence)? LinkTarget { get; set; }

    /// <summary>The lowest slot of which the statement or the body is missing.</summary>
    public Sequence Missing
    {
        get
        {
            int complete = _buffer.FindIndex(buffered => buffered.Batch is null);
            return complete < 0 ? End : new Sequence(Next.Value + (ulong)complete);
        }
    }

    /// <summary>A certificate names no topic, and a witness may show one of another. A cursor, a statement or a link says whose stream it is, or f + 1 witnesses that name it here: one of them is correct.</summary>
    public bool IsOfTopic => _isOfTopic || (_isOfTopic = Stored is not null);

    /// <summary>R4: the highest slot that a correct witness stores, with all below it: f + 1 have reached it, or a covered link leads there (W1). A certificate alone may stand above a slot that is never certified.</summary>
    public Sequence? Stored
    {
        get
        {
            Sequence? shown = committee.HighestOfCorrect(_tips);
            return _linked > shown || shown is null ? _linked : shown;
        }
    }

    /// <summary>B6: the witnesses that list the stream with a certificate from before a restore.</summary>
    public WitnessSet ClosedAt { get; set; }

    /// <summary>B6: the witnesses whose complete lists end the stream below its next slot.</summary>
    public WitnessSet EndedAt { get; set; }

    public bool IsClosed => Counter is { } counter ? counter < committee.EraStart : ClosedAt.Count >= committee.Size.OneCorrect;

    /// <summary>The last slot that a link or a known end calls for, if the reader has not passed it.</summary>
    public Sequence? Awaited => _linked >= Next ? _linked : null;

    /// <summary>R4: what fewer than f + 1 witnesses had reached, some time ago; null when there was no such thing.</summary>
    public Sequence? AloneBefore { get; set; }

    /// <summary>How often another was watched for that.</summary>
    public int Doubts { get; set; }

    /// <summary>R4: whoever serves should have served more by now.</summary>
    public bool IsWithheld => IsBehind && Stored >= Missing;

    public bool IsBehind => Certified >= Missing;

    public BufferedBatch? Find(Sequence sequence) => sequence < Next || sequence >= End ? null : _buffer[(int)(sequence.Value - Next.Value)];

    /// <summary>Only the hold of f + 1 witnesses is missing (R5).</summary>
    public bool IsGated => Head is { Batch: not null } head && IsLinkDelivered && !IsHeldByEnough(head);

    /// <summary>R2: nothing stands before the batch that is next, or it was delivered, or lies before the cursor's start or an accepted floor.</summary>
    public bool IsLinkDelivered => LinkTarget is not { } target || !Next.IsFirst || target.Stream.Next > target.Sequence;

    /// <summary>The digest known in a slot: buffered, delivered last, or the highest tip's; null when none is.</summary>
    public Digest? DigestAt(Sequence sequence) =>
        Find(sequence)?.Statement.Digest
        ?? (IsLast(sequence) ? _last : HighestTip?.Batch.Sequence == sequence ? HighestTip.Batch.Digest : null);

    /// <summary>What is known to be claimed in a slot that has a digest; null when it was delivered before this run.</summary>
    public CertifiedClaim? ClaimAt(Sequence sequence)
    {
        CertifiedRange? range = IsLast(sequence) ? _lastRange : Find(sequence)?.Range;
        return range is not null ? CertifiedClaim.Of(range, sequence)
            : HighestTip?.Batch.Sequence == sequence ? new CertifiedClaim(HighestTip, [])
            : null;
    }

    /// <summary>A link's target: W1 acks a link only where the target is stored, so it is certified.</summary>
    public void AddFollower(ReceivedStream follower, Sequence target)
    {
        follower.LinkTarget = (this, target);
        _followers.Add(follower);
        OnKnownStored(target);
    }

    /// <summary>Something other than the present tips proves that a correct witness stores this slot of the topic.</summary>
    public void OnKnownStored(Sequence slot)
    {
        _isOfTopic = true;
        _linked = _linked > slot ? _linked : slot;
        OnCertified(slot);
    }

    /// <summary>The streams whose links are delivered by now.</summary>
    public IReadOnlyList<ReceivedStream> TakeReleasedFollowers()
    {
        List<ReceivedStream> released = _followers.FindAll(follower => follower.IsLinkDelivered);
        _followers.RemoveAll(released.Contains);
        return released;
    }

    /// <summary>A tip of a slot that is known covered. False when the witness showed as much before.</summary>
    public bool OnTip(WitnessIndex witness, Sequence tip)
    {
        OnCertified(tip);
        Floors?.OnTip(witness, tip); // also when it is watched again, and says the same
        ref Sequence? known = ref _tips[witness.Value];
        if (known >= tip)
        {
            return false;
        }

        known = tip;
        return true;
    }

    /// <summary>A tip with its proof.</summary>
    public bool OnTip(WitnessIndex witness, VerifiedCertificate tip)
    {
        if (HighestTip is null || HighestTip.Batch.Sequence < tip.Batch.Sequence)
        {
            HighestTip = tip;
        }

        return OnTip(witness, tip.Batch.Sequence);
    }

    /// <summary>The highest slot that this witness showed; null when it showed none.</summary>
    public Sequence? TipOf(WitnessIndex witness) => _tips[witness.Value];

    /// <summary>R4: begins to count who lacks what, with what the tips say of those that are watched.</summary>
    public StreamFloors BeginFloors(Func<WitnessIndex, bool> isWatched)
    {
        StreamFloors floors = new(committee);
        foreach (WitnessIndex witness in committee.Members.Where(isWatched))
        {
            if (TipOf(witness) is { } tip)
            {
                floors.OnTip(witness, tip);
            }
        }

        Floors = floors;
        return floors;
    }

    public bool IsTipBelow(WitnessIndex witness, Sequence slot) => _tips[witness.Value] is not { } tip || tip < slot;

    /// <summary>R5: f + 1 witnesses hold a covering certificate durably, so one correct witness does. R11 asks for n − f.</summary>
    public bool IsHeldByEnough(BufferedBatch buffered) =>
        _tips.Count(tip => tip >= buffered.Statement.Sequence) >= options.HoldersMin(committee.Size);

    /// <summary>Asks for what is missing, once until something comes.</summary>
    public void Want(WantedReason reason, ReceiverEffects effects)
    {
        Starved = null;
        if (!_isWanted)
        {
            _isWanted = true;
            effects.Wanted.Add(new Wanted(id, Missing, Server, reason));
        }
    }

    /// <summary>Asks though it did before.</summary>
    public void WantAgain(WantedReason reason, ReceiverEffects effects)
    {
        _isWanted = false;
        Want(reason, effects);
    }

    /// <summary>Another witness begins to serve: what is wanted from now on is wanted of that one, also where it has sent nothing yet.</summary>
    public void OnOtherServer()
    {
        _isWanted = false;
        Starved = null;
        Server = null;
        LastSent = null;
    }

    public bool IsHandOverDue(long now) => IsGated && _handOver.IsDue(now);

    /// <summary>R4: nothing was served for a while, or not enough for long (a witness that trickles is slower than its stream for ever).</summary>
    public bool IsLagDue(long now) => IsBehind && (_lag.IsDue(now) || now >= _turnEnd);

    public void OnHandedOver(long now) => _handOver.Postpone(now);

    public void OnAskedFor(long now)
    {
        _lag.Postpone(now);
        BeginTurn(now);
    }

    /// <summary>A witness begins to serve, or we did not read: it gets the full time.</summary>
    public void OnServing(long now)
    {
        _lag.Reset(now);
        BeginTurn(now);
    }

    /// <summary>Something was served.</summary>
    public void OnServed(long now)
    {
        _isWanted = false;
        _lag.Reset(now);
        if (Missing > _goal)
        {
            Floors?.OnServed();
            BeginTurn(now);
        }
    }

    /// <summary>The stream begins to be watched.</summary>
    public void OnWatched(long now)
    {
        _handOver.Reset(now);
        OnServing(now);
    }

    /// <summary>Something was delivered.</summary>
    public void OnProgress(long now)
    {
        _handOver.Reset(now);
        _lag.Reset(now);
    }

    /// <summary>What is covered here of the slots that a witness asks for, with what is here of their bodies (R5).</summary>
    public IReadOnlyList<(CertifiedRange Range, List<VerifiedBatch> Batches)> CoveredBetween(Sequence from, Sequence to, long bodyBytesMax)
    {
        long bytes = 0;
        List<(CertifiedRange, List<VerifiedBatch>)> covered = [];
        foreach (IGrouping<CertifiedRange, BufferedBatch> group in _buffer
            .Where(buffered => buffered.Statement.Sequence >= from && buffered.Statement.Sequence <= to)
            .GroupBy(buffered => buffered.Range))
        {
            List<VerifiedBatch> batches = [];
            foreach (BufferedBatch buffered in group)
            {
                if (buffered.Batch is { Selection: null, IsWithheld: false } batch && (bytes += batch.Body.Length) <= bodyBytesMax)
                {
                    batches.Add(batch);
                }
            }

            covered.Add((group.Key, batches));
        }

        return covered;
    }

    /// <summary>Appends what a range has above the end.</summary>
    public void Append(CertifiedRange range)
    {
        _isOfTopic = true;
        foreach (VerifiedStatement statement in range.Statements)
        {
            if (statement.Sequence >= End)
            {
                _buffer.Add(new BufferedBatch(statement, range));
            }
        }
    }

    /// <summary>Removes the head: it is delivered.</summary>
    public void Take()
    {
        BufferedBatch taken = _buffer[0];
        _buffer.RemoveAt(0);
        Next = Next.Following;
        _last = taken.Statement.Digest;
        _lastRange = taken.Range;
    }

    /// <summary>Skips what lies below an accepted floor and returns the bodies that go with it.</summary>
    public (long Bytes, int Batches) SkipTo(Sequence floor)
    {
        (long bytes, int batches) = (0, 0);
        while (Head is { } head && Next < floor)
        {
            bytes += head.Batch?.Body.Length ?? 0;
            batches += head.Batch is null ? 0 : 1;
            Take();
        }

        if (Next < floor)
        {
            Next = floor;
            _last = null;
            _lastRange = null;
        }

        return (bytes, batches);
    }

    private void BeginTurn(long now)
    {
        _goal = Certified;
        _turnEnd = now + options.CatchUpTicks;
    }

    private bool IsLast(Sequence sequence) => !Next.IsFirst && sequence == Next.Preceding;

    private void OnCertified(Sequence sequence) => Certified = Certified is null || Certified < sequence ? sequence : Certified;
}
