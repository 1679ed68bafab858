using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Roles;

/// <summary>A receiver's side of one topic, all its streams. Implements rules R1 to R5, R7, X6 and B6 of docs/design/protocol.md.</summary>
/// <remarks>Not thread-safe: one thread at a time owns it. Decoding is the host's, after delivery: it never affects order (R1).</remarks>
internal sealed class ReceiverRole
{
    private readonly Committee _committee;
    private readonly BatchVerifier _verifier;
    private readonly ReceiverOptions _options;
    private readonly ReceivedStreams _streams;
    private readonly WatchedTips _watchedTips;
    private readonly DeliveryBuffer _buffer;
    private readonly HandOverDesk _handOvers;
    private readonly List<ReceivedStream> _withFloors = []; // those of which somebody named a floor
    private bool _isStopped;

    /// <param name="committee">The witnesses.</param>
    /// <param name="verifier">Of their cluster.</param>
    /// <param name="start">Where to begin; copied. Streams that it does not list are delivered from their beginning.</param>
    /// <param name="options">Bounds and timeouts.</param>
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
        _buffer = new DeliveryBuffer(_streams, options);
        _handOvers = new HandOverDesk(committee, options);
        _watchedTips = new WatchedTips(committee, options.StreamsMax);
        Topic = start.Topic;
    }

    public Topic Topic { get; }

    /// <summary>Bodies that wait for delivery. Unit: bytes.</summary>
    public long BufferedBytes => _buffer.Bytes;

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
            _buffer.Deliver(stream, effects);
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
            _buffer.Deliver(stream, effects);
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
            _buffer.Link(stream, range);
            stream.Append(range);
            stream.OnServed(_buffer.Now);
        }

        _buffer.Deliver(stream, effects);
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

        _buffer.Add(received, buffered, batch!, body.Length, effects);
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

        _buffer.Skip(received, floor, isLost: false, effects);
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
        if (stream.IsClosed && (stream.Head is { Batch: not null } || stream.LastSent >= stream.Missing))
        {
            // B4: the floor ends a hole further up. The batch that is next is here, or this witness has it and is asked again.
            effects.Ignored.Add(ReceiverIgnored.Gap);
            return;
        }

        if (stream.Floors is not { } floors)
        {
            floors = stream.BeginFloors(_watchedTips.IsWatched);
            _withFloors.Add(stream);
        }

        if (!floors.OnFloor(from, floor, certificate))
        {
            effects.Misbehaved.Add(new Misbehaved(from, RejectReason.OtherSlot));
            return;
        }

        if (floors.Accepted(stream.Missing, from, _buffer.Now) is { } accepted)
        {
            OnAcceptedFloor(floor.Stream, accepted, effects);
        }

        // The accepted floor may be another witness's. This one's later batches would then pass for a slow line.
        if (floor.Sequence > stream.Missing)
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
        foreach (ReceivedStream stream in _withFloors)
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
    public void OnPaused() => _buffer.RestartWaits();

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
            _buffer.Watch(stream);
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

        _handOvers.Answer(from, received, first, last, _buffer.Now, effects);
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
    internal bool IsIdle => _buffer.Watched.Count == 0;

    /// <summary>Time passes: hand-overs for what too few witnesses hold (R5), other servers for what the tips show and nobody sent (R4).</summary>
    public void OnTick(ReceiverEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _buffer.Tick();
        if (_isStopped)
        {
            return;
        }

        _buffer.AskForMissing(_handOvers, effects);
        if (_buffer.Now % _options.CatchUpTicks == 0)
        {
            _watchedTips.FindBehind(_streams.All, effects);
        }
    }

    /// <summary>
    /// The streams that the receiver waits for, or with <paramref name="all"/> every stream that it has a position in.
    /// </summary>
    internal IEnumerable<StreamId> StreamsToCheck(bool all) => all ? _streams.Ids : _buffer.Watched.Select(stream => stream.Id);

    /// <summary>For the simulator's checkers: the streams whose next batch waits for nothing any more.</summary>
    internal int DeliverableStreams => _isStopped ? 0
        : _streams.All.Count(stream => stream.Head is { Batch: not null } head && stream.IsLinkDelivered && stream.IsHeldByEnough(head));

    internal bool IsListedBy(WitnessIndex witness, StreamId stream) => ListedTipOf(witness, stream) is not null;

    internal Sequence? ListedTipOf(WitnessIndex witness, StreamId stream) => _watchedTips.TipOf(witness, stream);

    /// <summary>Tells whether a statement or a link has shown that a stream is above the purge.</summary>
    internal bool IsNamed(StreamId stream) => _streams.Find(stream)?.Counter is not null;

    /// <summary>
    /// A correct witness has purged the topic up to a counter. Returns the streams that are known to be gone thereby.
    /// </summary>
    internal StreamId[] OnPurged(ulong counter, ReceiverEffects effects)
    {
        _streams.PurgedUpTo = counter;
        StreamId[] gone = [.. _streams.All.Where(stream => stream.Counter <= counter).Select(stream => stream.Id)];
        OnGone(gone, effects);
        return gone;
    }

    /// <summary>Forgets purged streams, and delivers what has waited for them.</summary>
    internal void OnGone(IEnumerable<StreamId> ids, ReceiverEffects effects)
    {
        List<ReceivedStream> gone = _streams.Remove([.. ids]);
        _withFloors.RemoveAll(stream => _streams.Find(stream.Id) is null);
        _buffer.Drop(gone);
#if PLANTED
        gone = Crypto.Planted.Is("reader-stuck-after-purge") ? [] : gone;
#endif
        foreach (ReceivedStream follower in gone.SelectMany(stream => stream.TakeReleasedFollowers()))
        {
            if (!_isStopped && _streams.Find(follower.Id) == follower)
            {
                _buffer.Deliver(follower, effects);
            }
        }
    }

    /// <summary>B6: a reader may know only a stream's id, and its tips then show whether it is closed.</summary>
    internal void OnToldEpoch(WitnessIndex from, QuorumCertificate tip)
    {
        if (_committee.IsBeforeRestore(tip.Epoch) && _streams.Find(tip.Batch.Stream) is { } stream)
        {
            stream.ClosedAt = stream.ClosedAt.With(from);
        }
    }

    /// <summary>B6: the rest of a stream is lost, so the reader skips what it waits for there.</summary>
    internal void OnLost(StreamId id, ReceiverEffects effects)
    {
        if (!_isStopped && _streams.Find(id) is { Awaited: { } last } stream)
        {
            _buffer.Skip(stream, last.Following, isLost: true, effects);
        }
    }

    /// <summary>A closed stream does not grow, so a list still counts when its witness is no longer watched.</summary>
    private void FindLost(WitnessIndex listed, ReceiverEffects effects)
    {
        if (_committee.Restores is [])
        {
            return;
        }

        foreach (ReceivedStream stream in _buffer.Watched.Where(stream => stream.Awaited is not null).ToList())
        {
            bool hasMore = ListedTipOf(listed, stream.Id) >= stream.Next;
            stream.EndedAt = hasMore ? stream.EndedAt.Without(listed) : stream.EndedAt.With(listed);
            if (stream.IsClosed && stream.EndedAt.Count >= _committee.Size.Responsive)
            {
                OnLost(stream.Id, effects);
            }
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

        _buffer.Add(stream, buffered, new VerifiedBatch(buffered.Statement, default, null) { IsWithheld = true }, 0, effects);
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

        if (sequence != received.Next && !_buffer.HasRoomFor(length))
        {
            received.Starved ??= WantedReason.Dropped;
            return ReceiverIgnored.NoRoom;
        }

        return null;
    }

    private void ForgetTips(WitnessIndex witness) => _withFloors.ForEach(stream => stream.Floors!.ForgetTip(witness));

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
