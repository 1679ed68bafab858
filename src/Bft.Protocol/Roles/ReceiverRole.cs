using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Roles;

/// <summary>A receiver's side of one topic, all its streams. Implements rules R1 to R5 and R7 of docs/design/protocol.md.</summary>
/// <remarks>Not thread-safe: one thread at a time owns it. Decoding is the host's, after delivery: it never affects order (R1).</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ReceiverRole
{
    private readonly Committee _committee;
    private readonly BatchVerifier _verifier;
    private readonly ReceiverOptions _options;
    private readonly ReceivedStreams _streams;
    private readonly WatchedTips _watchedTips;
    private readonly List<ReceivedStream> _watched = [];
    private readonly HandOverDesk _handOvers;
    private readonly List<ReceivedStream> _cut = []; // those of which somebody named a floor
    private long _bufferedBytes;
    private long _bufferedBatches;
    private bool _isStopped;
    private long _now;

    /// <param name="committee">The witnesses.</param>
    /// <param name="verifier">Of their cluster.</param>
    /// <param name="start">Where to begin; copied. Streams that it does not list are delivered from their beginning.</param>
    /// <param name="options">Bounds and patience.</param>
    /// <exception cref="ArgumentException">An option is illegal.</exception>
    public ReceiverRole(Committee committee, BatchVerifier verifier, Cursor start, ReceiverOptions options)
    {
        ArgumentNullException.ThrowIfNull(committee);
        ArgumentNullException.ThrowIfNull(verifier);
        ArgumentNullException.ThrowIfNull(start);
        ArgumentNullException.ThrowIfNull(options);
        if (options.WhyIllegal() is { } reason)
        {
            throw new ArgumentException(reason, nameof(options));
        }

        _committee = committee;
        _verifier = verifier;
        _options = options;
        _streams = new ReceivedStreams(committee, start.Copy(), options);
        _handOvers = new HandOverDesk(committee, options);
        _watchedTips = new WatchedTips(committee, options.StreamsMax);
        Topic = start.Topic;
    }

    public Topic Topic { get; }

    /// <summary>Bodies that wait for delivery. Unit: bytes.</summary>
    public long BufferedBytes => _bufferedBytes;

    /// <summary>Statements that wait for delivery, in the stream with the most of them; fewer than two windows.</summary>
    public int BufferedSlotsMax => _streams.All.Select(stream => (int)(stream.End.Value - stream.Next.Value)).DefaultIfEmpty().Max();

    /// <summary>Streams followed.</summary>
    public int StreamCount => _streams.Count;

    /// <summary>What is known of a stream, for the simulator's checkers.</summary>
    internal ReceivedStream? Find(StreamId stream) => _streams.Find(stream);

    /// <summary>The stream is known to be one of the topic. On a call for publishing a witness names others too.</summary>
    public bool Follows(StreamId stream) => _streams.Find(stream) is { IsOfTopic: true };

    /// <summary>Where a new subscription begins, so that with what is buffered nothing is lost and nothing comes twice (R7).</summary>
    public Cursor ToSubscription() => _streams.ToCursor();

    /// <summary>The positions up to which it has delivered, from which the receiver of the next epoch continues.</summary>
    public Cursor ToDelivered() => _streams.ToDelivered();

    /// <summary>
    /// A tip that names this needs no proof: the batch is known covered, or lies so low that its tip decides nothing. Then <see cref="OnKnownTip"/>
    /// will do, and no signature is looked at.
    /// </summary>
    public bool IsKnownCovered(BatchRef batch) =>
        _streams.Find(batch.Stream) is { } stream
        && (IsBelowLast(stream, batch.Sequence) || stream.DigestAt(batch.Sequence) == batch.Digest);

    /// <summary>A witness's tip for which <see cref="IsKnownCovered"/> holds; others change nothing.</summary>
    public void OnKnownTip(WitnessIndex from, BatchRef tip, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        if (!_isStopped && IsKnownCovered(tip) && _streams.Find(tip.Stream) is { } stream && stream.OnTip(from, tip.Sequence))
        {
            Deliver(stream, effects);
            return;
        }

        effects.Ignored.Add(_isStopped ? ReceiverIgnored.Stopped : ReceiverIgnored.AlreadyKnown);
    }

    /// <summary>A witness's tip has passed verification, or its answer to a hand-over (R4, R5).</summary>
    public void OnTip(WitnessIndex from, VerifiedCertificate certificate, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(effects);
        if (WhyIgnored(certificate.Batch.Stream) is { } reason)
        {
            effects.Ignored.Add(reason);
            return;
        }

        ReceivedStream stream = _streams.For(certificate.Batch.Stream);

        // E9: a certificate of an earlier epoch may be forged, so it only says how far this one witness claims to be.
        bool isProof = certificate.Epoch == _committee.Epoch;
#if PLANTED
        isProof |= Crypto.Planted.Is("receiver-trusts-old-tips");
#endif
        if (isProof && ForkSearch.Find(stream, certificate) is { } fork)
        {
            // R4: two tips that conflict.
            StopAt(fork, effects);
            return;
        }

        if (isProof ? stream.OnTip(from, certificate) : stream.OnTip(from, certificate.Batch.Sequence))
        {
            Deliver(stream, effects);
        }
        else
        {
            effects.Ignored.Add(ReceiverIgnored.AlreadyKnown);
        }
    }

    /// <summary>Statements that a certificate covers, from a subscription or an answer to <see cref="Wanted"/> (S1).</summary>
    /// <param name="from">Who serves; it holds the certificate durably (W7), so this is a tip of its own (R5).</param>
    /// <param name="range">What it serves.</param>
    /// <param name="effects">Gets what follows.</param>
    public void OnRange(WitnessIndex from, CertifiedRange range, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(range);
        ArgumentNullException.ThrowIfNull(effects);
        if (range.Header.Topic != Topic)
        {
            effects.Misbehaved.Add(new Misbehaved(from, RejectReason.OtherTopic));
            return;
        }

        if (WhyIgnored(range.Header.Id) is { } reason)
        {
            effects.Ignored.Add(reason);
            return;
        }

        if (range.Header.Incarnation.Counter <= _streams.PurgedUpTo)
        {
            effects.Ignored.Add(ReceiverIgnored.AlreadyKnown);
            return;
        }

        ReceivedStream stream = _streams.For(range.Header.Id);
        stream.Counter = range.Header.Incarnation.Counter;
        if (ForkSearch.Find(stream, range) is { } fork)
        {
            StopAt(fork, effects);
            return;
        }

        stream.Server = from;
        stream.OnTip(from, range.Certificate);
        if (WhyNotAppended(stream, range) is { } notAppended)
        {
            effects.Ignored.Add(notAppended);
            if (notAppended != ReceiverIgnored.AlreadyKnown)
            {
                // What follows a range that found no room comes after a gap: the first reason counts.
                stream.Starved ??= notAppended == ReceiverIgnored.Gap ? WantedReason.Withheld : WantedReason.Dropped;
            }
        }
        else
        {
            Link(stream, range);
            stream.Append(range);
            stream.OnServed(_now);
        }

        Deliver(stream, effects);
    }

    /// <summary>The body of a slot whose statement came before.</summary>
    /// <returns>True when the role took the body; otherwise its memory stays with the host.</returns>
    public bool OnBody(WitnessIndex from, StreamId stream, Sequence sequence, ReadOnlyMemory<byte> body, IDisposable? owner, ReceiverEffects effects) =>
        OnBody(from, new Slot(stream, sequence), body, owner, filter: null, effects);

    /// <summary>R8: a body, or with a filter the <see cref="BodySelection"/> that the witness made for that filter.</summary>
    /// <returns>True when the role took the bytes; otherwise their memory stays with the host.</returns>
    public bool OnBody(WitnessIndex from, Slot slot, ReadOnlyMemory<byte> body, IDisposable? owner, SubjectFilter? filter, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        (StreamId stream, Sequence sequence) = slot;
        _streams.Find(stream)?.LastSent = sequence;
        if (WhyBodyIgnored(stream, sequence, body.Length) is { } ignored)
        {
            effects.Ignored.Add(ignored);
            return false;
        }

        ReceivedStream received = _streams.Find(stream)!;
        BufferedBatch buffered = received.Find(sequence)!;
        if (body.IsEmpty && (LetterSources.AppliesTo(Topic) || CopySources.AppliesTo(Topic)))
        {
            OnWithheld(from, received, buffered, effects);
            return false;
        }

        bool isVerified = filter is null
            ? _verifier.TryVerifyBody(buffered.Statement, body, owner, out VerifiedBatch? batch, out RejectReason reason)
            : _verifier.TryVerifySelection(buffered.Statement, body, owner, filter, out batch, out reason);
        if (!isVerified)
        {
            effects.Misbehaved.Add(new Misbehaved(from, reason));
            return false;
        }

        buffered.Batch = batch;
        received.OnServed(_now);
        _bufferedBytes += body.Length;
        _bufferedBatches++;
        Deliver(received, effects);
        return true;
    }

    /// <summary>R4 accepted a floor: what lies below it is skipped, and links to it are satisfied (R2).</summary>
    public void OnAcceptedFloor(StreamId stream, Sequence floor, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        if (WhyIgnored(stream) is { } reason)
        {
            effects.Ignored.Add(reason);
            return;
        }

        ReceivedStream received = _streams.For(stream);
        if (floor <= received.Next)
        {
            effects.Ignored.Add(ReceiverIgnored.AlreadyKnown);
            return;
        }

        Skip(received, floor, isLost: false, effects);
    }

    /// <summary>R4: a witness has cut the slot that it is asked for. When enough say so it is skipped; until then another is to serve.</summary>
    /// <param name="from">Whose floor.</param>
    /// <param name="floor">The lowest slot whose body it keeps.</param>
    /// <param name="certificate">Proves that there is a floor so high.</param>
    /// <param name="effects">Gets what follows.</param>
    public void OnFloor(WitnessIndex from, Slot floor, VerifiedCertificate certificate, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(effects);
        if (WhyIgnored(floor.Stream) is { } reason)
        {
            effects.Ignored.Add(reason);
            return;
        }

        if (certificate.Batch.Stream != floor.Stream)
        {
            effects.Misbehaved.Add(new Misbehaved(from, RejectReason.OtherSlot));
            return;
        }

        OnTip(from, certificate, effects);
        ReceivedStream stream = _streams.For(floor.Stream);
        if (stream.IsClosed && stream.LastSent >= stream.Missing)
        {
            // B4: the floor ends a hole further up. This witness has the slot that is missing, and is asked for it again.
            effects.Ignored.Add(ReceiverIgnored.Gap);
            return;
        }

        if (stream.Floors is not { } floors)
        {
            floors = stream.BeginFloors(_watchedTips.IsWatched);
            _cut.Add(stream);
        }

        if (!floors.OnFloor(from, floor, certificate))
        {
            effects.Misbehaved.Add(new Misbehaved(from, RejectReason.OtherSlot));
            return;
        }

        if (floors.Accepted(stream.Missing, from, _now) is { } accepted)
        {
            OnAcceptedFloor(floor.Stream, accepted, effects);
        }
        else if (floor.Sequence > stream.Missing)
        {
            effects.Wanted.Add(new Wanted(stream.Id, stream.Missing, from, WantedReason.Cut));
        }
    }

    /// <summary>A watched witness named a tip, true or not (R4): part of the list that its next digest is over.</summary>
    public void OnTold(WitnessIndex from, BatchRef tip) => _watchedTips.OnTip(from, tip);

    /// <summary>R4: a watched witness says that it has told all its tips, and the digest over them.</summary>
    public void OnListEnd(WitnessIndex from, Digest digest, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        if (!_watchedTips.IsAsTold(from, digest))
        {
            effects.Misbehaved.Add(new Misbehaved(from, RejectReason.OtherDigest));
            return;
        }

        FindLost(from, effects);
        foreach (ReceivedStream stream in _cut)
        {
            if (_watchedTips.TipOf(from, stream.Id) is null)
            {
                stream.Floors!.OnTip(from, null);
            }
        }
    }

    /// <summary>A witness is watched no more: what it said last is no longer what it stores.</summary>
    public void OnUnwatched(WitnessIndex witness)
    {
        _watchedTips.Forget(witness);
        ForgetTips(witness);
    }

    /// <summary>A witness begins to serve, from <see cref="ToSubscription"/> on: what found no room comes again.</summary>
    public void OnServing()
    {
        foreach (ReceivedStream stream in _streams.All)
        {
            stream.OnOtherServer();
        }

        OnPaused();
    }

    /// <summary>The host does not read for now: nobody lags who had no time.</summary>
    public void OnPaused()
    {
        foreach (ReceivedStream stream in _watched)
        {
            stream.OnServing(_now);
        }
    }

    /// <summary>R4: whether the tips still prove more of the stream than has been served.</summary>
    public bool IsWithheld(StreamId stream) => _streams.Find(stream) is { IsWithheld: true };

    /// <summary>R9: the highest slot that a correct witness is known to store, with all below it.</summary>
    public Sequence? StoredTipOf(StreamId stream) => _streams.Find(stream)?.Stored;

    /// <summary>R9: the batch that is here whole and only waits until f + 1 witnesses hold it (R5), if there is one.</summary>
    public Sequence? WaitingForHandOver(StreamId stream) => _streams.Find(stream) is { IsGated: true } gated ? gated.Next : null;

    /// <summary>R9: f + 1 witnesses have shown this slot of the topic before, so the serving witness is held to it (R4).</summary>
    public void OnKnownStored(Slot slot)
    {
        if (WhyIgnored(slot.Stream) is null)
        {
            ReceivedStream stream = _streams.For(slot.Stream);
            stream.OnKnownStored(slot.Sequence);
            Watch(stream);
        }
    }

    /// <summary>R5: a witness lacks statements or bodies of what was handed over to it.</summary>
    /// <param name="from">Who asks.</param>
    /// <param name="stream">Of which stream.</param>
    /// <param name="first">The lowest slot asked for.</param>
    /// <param name="last">The highest.</param>
    /// <param name="effects">Gets the answers: what waits here for delivery. What was delivered is held by f + 1 witnesses.</param>
    public void OnHandOverFetch(WitnessIndex from, StreamId stream, Sequence first, Sequence last, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        if (_isStopped || _streams.Find(stream) is not { } received)
        {
            effects.Ignored.Add(_isStopped ? ReceiverIgnored.Stopped : ReceiverIgnored.NoStatement);
            return;
        }

        _handOvers.Answer(from, received, first, last, _now, effects);
    }

    /// <summary>The connection to a witness is gone: what it served is wanted from others (R7). Its tips stay: they were proven durable.</summary>
    public void OnDisconnected(WitnessIndex witness, ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        if (!_watchedTips.IsWatched(witness))
        {
            ForgetTips(witness);
        }

        foreach (ReceivedStream stream in _streams.All)
        {
            if (stream.Server == witness && !_isStopped)
            {
                stream.WantAgain(WantedReason.Lost, effects);
                stream.Server = null;
            }
        }
    }

    /// <summary>No stream waits for a witness.</summary>
    internal bool IsIdle => _watched.Count == 0;

    /// <summary>Time passes: hand-overs for what too few witnesses hold (R5), other servers for what the tips show and nobody sent (R4).</summary>
    public void OnTick(ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _now++;
        if (_isStopped)
        {
            return;
        }

        foreach (ReceivedStream stream in _watched)
        {
            stream.IsWatched = stream.IsGated || stream.IsBehind;
            if (stream.IsHandOverDue(_now))
            {
                stream.OnHandedOver(_now);
                _handOvers.Begin(stream, stream.Head!.Range.Certificate, effects);
            }

            if (stream.IsLagDue(_now))
            {
                stream.OnAskedFor(_now);
                if (stream.IsWithheld)
                {
                    stream.WantAgain(WantedReason.Withheld, effects);
                }

                if (stream.HighestTip is { } tip && tip.Batch.Sequence >= stream.Missing)
                {
                    // R5: perhaps it was shown to nobody else, and then nobody else can serve it.
                    _handOvers.Begin(stream, tip, effects);
                }
            }
        }

        _watched.RemoveAll(stream => !stream.IsWatched);
        if (_now % _options.CatchUpTicks == 0)
        {
            _watchedTips.FindBehind(_streams.All, effects);
        }
    }

    /// <summary>M3: among n − f witnesses, a correct one knows of every right whose change is complete.</summary>
    private void OnWithheld(WitnessIndex from, ReceivedStream stream, BufferedBatch buffered, ReceiverEffects effects)
    {
        buffered.WithheldBy = buffered.WithheldBy.With(from);
        bool isBelieved = buffered.WithheldBy.Count >= _committee.Size.Responsive;
#if PLANTED
        isBelieved |= Crypto.Planted.Is("letter-withheld-on-one-word");
#endif
        if (!isBelieved)
        {
            effects.Wanted.Add(new Wanted(stream.Id, stream.Missing, from, WantedReason.Cut));
            return;
        }

        buffered.Batch = new VerifiedBatch(buffered.Statement, default, null) { IsWithheld = true };
        stream.OnServed(_now);
        _bufferedBatches++;
        Deliver(stream, effects);
    }

    private static bool IsBelowLast(ReceivedStream stream, Sequence sequence) => !stream.Next.IsFirst && sequence < stream.Next.Preceding;

    private ReceiverIgnored? WhyNotAppended(ReceivedStream stream, CertifiedRange range) =>
        range.Last < stream.End ? ReceiverIgnored.AlreadyKnown
        : range.First > stream.End ? ReceiverIgnored.Gap
        : !stream.HasRoom ? ReceiverIgnored.NoRoom
        : _streams.LinkTargetOf(range) is { } target ? WhyIgnored(target.Stream)
        : null;

    private ReceiverIgnored? WhyIgnored(StreamId stream) =>
        _isStopped ? ReceiverIgnored.Stopped
        : !_streams.Admits(stream) ? ReceiverIgnored.TooManyStreams
        : null;

    private ReceiverIgnored? WhyBodyIgnored(StreamId stream, Sequence sequence, int length)
    {
        if (_isStopped)
        {
            return ReceiverIgnored.Stopped;
        }

        if (_streams.Find(stream) is not { } received || sequence >= received.End)
        {
            return ReceiverIgnored.NoStatement;
        }

        if (received.Find(sequence) is not { Batch: null })
        {
            return ReceiverIgnored.AlreadyKnown;
        }

        long overhead = (_bufferedBatches + 1) * _options.BatchOverheadBytes;
        if (sequence != received.Next && _bufferedBytes + length + overhead > _options.BufferedBytesMax)
        {
            received.Starved ??= WantedReason.Dropped;
            return ReceiverIgnored.NoRoom;
        }

        return null;
    }

    /// <summary>R2: notes what the first batch of a linked incarnation has to wait for.</summary>
    private void Link(ReceivedStream stream, CertifiedRange range)
    {
        if (stream.LinkTarget is null && _streams.LinkTargetOf(range) is { } target)
        {
            ReceivedStream before = _streams.For(target.Stream);
            before.Counter = range.Statements[0].Statement.Ancestor.Incarnation.Counter;
            before.AddFollower(stream, target.Sequence);
            Watch(before);
        }
    }

    /// <summary>Delivers what became deliverable in a stream, and in those that waited for it (R2).</summary>
    private void Deliver(ReceivedStream first, ReceiverEffects effects)
    {
        // No recursion: incarnations may be linked in a chain of any length.
        Queue<ReceivedStream> ready = new([first]);
        while (ready.TryDequeue(out ReceivedStream? stream))
        {
            while (stream.Head is { Batch: { } batch } head && stream.IsLinkDelivered && stream.IsHeldByEnough(head))
            {
                stream.Take();
                stream.OnProgress(_now);
                _bufferedBytes -= batch.Body.Length;
                _bufferedBatches--;
                effects.Deliveries.Add(new ReceivedBatch(batch, head.Range));
            }

            foreach (ReceivedStream follower in stream.TakeReleasedFollowers())
            {
                ready.Enqueue(follower);
            }

            if (stream.Starved is { } reason && stream.Head is not { Batch: not null })
            {
                stream.Want(reason, effects);
            }

            if (stream.IsGated || stream.IsBehind)
            {
                Watch(stream);
            }
        }
    }

    private void Skip(ReceivedStream stream, Sequence floor, bool isLost, ReceiverEffects effects)
    {
        effects.Skipped.Add(new Skipped(stream.Id, stream.Next, floor) { IsLost = isLost });
        (long bytes, int batches) = stream.SkipTo(floor);
        _bufferedBytes -= bytes;
        _bufferedBatches -= batches;
        Deliver(stream, effects);
    }

    private void ForgetTips(WitnessIndex witness) => _cut.ForEach(stream => stream.Floors!.ForgetTip(witness));

    private void Watch(ReceivedStream stream)
    {
        if (!stream.IsWatched)
        {
            stream.IsWatched = true;
            stream.OnWatched(_now);
            _watched.Add(stream);
        }
    }

    private void StopAt(Fork fork, ReceiverEffects effects)
    {
        _isStopped = true;
        effects.Fork = fork;

        // C2: what was delivered before this run has left its certificate with witnesses, and whoever holds that one finds the liars in both.
        foreach (WitnessIndex witness in _committee.Members)
        {
            effects.HandOvers.Add(new HandOver(witness, fork.Second.Certificate));
        }
    }
}
