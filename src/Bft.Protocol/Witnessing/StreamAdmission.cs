using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>How a stream becomes known to the witness, becomes live, and is forgotten. Rules W6, W11 and C3.</summary>
internal sealed class StreamAdmission(
    Roster roster, NodeLimits limits, KnownStreams streams, Incarnations incarnations, Recall recall, AckTally tally, OpenCommits commits)
{
    private const int HearsayPerTickMax = 32;

    /// <summary>A stream that only others ack in is forgotten after this silence. They repeat their acks much sooner (W8).</summary>
    private const long HearsayMs = 600_000;

    private readonly Queue<KnownStream> _hearsay = new(); // of which only others' acks are known; bound: what f + 1 acked lately
    private int _nextWaiting;

    /// <summary>C3: the acks that wait for their streams.</summary>
    public UnknownAcks UnknownAcks { get; private set; } = new(roster.Committee.IndexEnd, limits.UnknownAcksMax);

    public Incarnations Incarnations => incarnations;

    private Committee Committee => roster.Committee;

    /// <summary>E5: no ack of an earlier epoch counts any more.</summary>
    public void OnCommittee()
    {
        UnknownAcks = new UnknownAcks(Committee.IndexEnd, limits.UnknownAcksMax);
        incarnations.EraStart = Committee.EraStart;
    }

    /// <summary>Returns whether a batch may go to its stream. If it may not, the effects say why.</summary>
    /// <param name="batch">A batch of a stream that is not purged.</param>
    /// <param name="effects">What follows.</param>
    /// <param name="isFresh">Whether the stream must join its publisher's live incarnations for it.</param>
    public bool Admits(VerifiedBatch batch, WitnessEffects effects, out bool isFresh)
    {
        BatchStatement statement = batch.Statement.Statement;
        StreamWitness? known = streams.Find(statement.Header.Id)?.Witness;
        isFresh = known is not { ListedIn: not null } && known?.IsDecided(batch.Sequence) != true;
        if (isFresh && !batch.Statement.IsSigned)
        {
            effects.Ignored.Add(IgnoreReason.NotCovered);
            return false;
        }

        // C3: no memory is spent on a stream for a batch that could not even be held.
        if (known is null && streams.WhyNotBegun(statement) is { } reason)
        {
            effects.Refusals.Add(streams.WithLimit(new(statement.Header, new Refusal(batch.Reference.Slot, reason))));
            effects.Ignored.Add(reason switch
            {
                RefusalReason.TooFarAhead => IgnoreReason.TooFarAhead,
                RefusalReason.OverLimit => IgnoreReason.TooManyStreams,
                RefusalReason.ProvenFaulty => IgnoreReason.ProvenFaulty,
                _ => IgnoreReason.OutOfWindow,
            });
            return false;
        }

        // W11: a barred stream takes what is certified, and a second batch for an acked slot still proves its publisher faulty (W3).
        // E6: so does one that is set aside. Its publisher opens a new incarnation if the others are no quorum (P6).
        bool isBarred = (IsBarred(statement.Header) || known?.SetAside is not null) && known?.IsCertified(batch.Sequence) != true
            && (known?.AckedAt(batch.Sequence)?.Digest ?? batch.Digest) == batch.Digest;
        RefusalReason? whyNotLive = isBarred ? RefusalReason.Retired
            : isFresh ? WhyNotLive(statement.Header, batch.Reference, effects)
            : null;
        if (whyNotLive is { } notLive)
        {
            if (known is not null)
            {
                known.IsBarred = incarnations.IsClosed(statement.Header);
            }

            effects.Refusals.Add(streams.WithLimit(incarnations.Refuse(statement, notLive)));
            effects.Ignored.Add(IgnoreReason.NotLive);
            return false;
        }

        return true;
    }

    public bool IsBarred(StreamHeader header) =>
        Committee.Epoch != Epoch.Zero && (Committee.HasClosed(header.Incarnation) || incarnations.IsBarred(header));

    /// <summary>A stream that becomes known takes the acks that came before it (C3); its caller certifies what they complete.</summary>
    public KnownStream StreamFor(StreamId id, WitnessEffects effects)
    {
        if (streams.Find(id) is { } known)
        {
            return known;
        }

        KnownStream stream = streams.For(id);
        foreach (VerifiedAck ack in UnknownAcks.Take(id))
        {
            tally.Count(stream, ack, effects);
        }

        return stream;
    }

    public StreamWitness StreamToKeep(StreamId id, WitnessEffects effects)
    {
        bool isNew = streams.Find(id) is null;
        StreamWitness stream = StreamFor(id, effects).Witness;
        if (isNew)
        {
            streams.Uncount(stream);
        }

        return stream;
    }

    public void KeepUnknown(VerifiedAck ack, WitnessEffects effects)
    {
        if (!UnknownAcks.Add(ack, out int witnesses))
        {
            effects.Ignored.Add(IgnoreReason.UnknownAcksOverflow);
        }

        if (witnesses >= Committee.Size.OneCorrect)
        {
            // W6: a correct witness has it, so that the stream is one.
            KnownStream stream = StreamFor(ack.Batch.Stream, effects);
            stream.HeardAt = streams.NowMs;
            _hearsay.Enqueue(stream);
        }
    }

    public void ForgetHearsay()
    {
        for (int i = Math.Min(HearsayPerTickMax, _hearsay.Count); i > 0; i--)
        {
            KnownStream stream = _hearsay.Dequeue();
            if (!stream.IsHearsay || stream.IsForgotten)
            {
                continue;
            }

            if (streams.NowMs - stream.HeardAt > HearsayMs)
            {
                Forget(stream.Id);
            }
            else
            {
                _hearsay.Enqueue(stream);
            }
        }
    }

    public void Forget(StreamId stream)
    {
        tally.Forget(stream);
        streams.Forget(stream);
    }

    public void Resume(KnownStream stream, WitnessEffects effects)
    {
        stream.Witness.Resume(commits.Open, effects);
        streams.Links.Update(stream);
    }

    /// <summary>E7: looks again at so many of the streams that wait for the take-over, one after the other.</summary>
    public void ResumeWaiting(int streamsMax, WitnessEffects effects)
    {
        if (streamsMax == int.MaxValue || _nextWaiting >= streams.Waiting.Count)
        {
            _nextWaiting = 0;
        }

        StreamId[] waiting = [.. streams.Waiting.From(_nextWaiting).Take(streamsMax).Select(stream => stream.Id)];
        _nextWaiting += waiting.Length;
        foreach (StreamId id in streamsMax < int.MaxValue ? waiting : waiting.Concat(streams.HeldBytes.Some(streamsMax)))
        {
            ResumeWaiting(id, effects);
        }
    }

    /// <summary>E7, W11: a batch that is kept, or that f + 1 have acked, is acked as if its publisher had sent it. Its stream is listed first.</summary>
    public void ResumeWaiting(StreamId id, WitnessEffects effects)
    {
        KnownStream? stream = streams.Find(id);
        if (stream?.Witness is { ListedIn: null, Header: { } header, IsPublisherProven: false, NextToAck: { } next } witness
            && IsSupported(next) && recall.MayAckIn(header) && (!witness.IsKept(next) || streams.Policy?.Invoke(header) == true)
            && !IsBarred(header) && WhyNotLive(header, next, effects) is null)
        {
            incarnations.Join(witness);
        }

        if (stream is not null)
        {
            Resume(stream, effects);
        }

        if (stream?.Witness.IsWaitingForTakeOver != true || Committee.HasClosed(stream.Witness.Header!.Incarnation))
        {
            streams.Waiting.Remove(id);
        }
    }

    /// <summary>W11: why there is no fresh ack in this incarnation; null when it is live, or may join.</summary>
    private RefusalReason? WhyNotLive(StreamHeader header, BatchRef batch, WitnessEffects effects)
    {
        if (streams.IsUncountedBeyondBound(header) && !streams.IsAckedByCorrect(batch))
        {
            return RefusalReason.OverLimit;
        }

        RefusalReason? reason = incarnations.Admit(header, IsSupported(batch), effects, out StreamWitness? forgotten);
        if (reason is null && streams.Find(header.Id) is { } known)
        {
            streams.CountIn(known.Witness);
        }

        if (forgotten is not null)
        {
            Forget(forgotten.Id);
        }

        return reason;
    }

    /// <summary>W11: tells whether a batch may have a certificate that only its publisher holds.</summary>
    private bool IsSupported(BatchRef batch) => streams.Find(batch.Stream) is { } stream
        && (stream.Witness.IsKept(batch) || streams.IsAckedByCorrect(batch));
}
