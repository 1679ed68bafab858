using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Roles;

// How a stream becomes known to the witness, becomes live, and is forgotten. Rules W6, W11 and C3.
public sealed partial class WitnessRole
{
    /// <summary>Returns the use of the limits that only grow. It looks at every publisher.</summary>
    internal LimitUse[] UsedLimits() => _streams.UsedLimits();

    private void KeepUnknown(VerifiedAck ack, WitnessEffects effects)
    {
        if (!_unknownAcks.Add(ack, out int witnesses))
        {
            effects.Ignored.Add(IgnoreReason.UnknownAcksOverflow);
        }

        if (witnesses >= Committee.Size.OneCorrect)
        {
            // W6: a correct witness has it, so that the stream is one.
            KnownStream stream = StreamFor(ack.Batch.Stream, effects);
            stream.HeardAt = _now;
            _hearsay.Enqueue(stream);
        }
    }

    private void ForgetHearsay()
    {
        for (int i = Math.Min(AgainMax, _hearsay.Count); i > 0; i--)
        {
            KnownStream stream = _hearsay.Dequeue();
            if (!stream.IsHearsay || stream.IsForgotten)
            {
                continue;
            }

            if (_now - stream.HeardAt > HearsayMs)
            {
                Forget(stream.Id);
            }
            else
            {
                _hearsay.Enqueue(stream);
            }
        }
    }

    private void Forget(StreamId stream)
    {
        _tally.Forget(stream);
        _streams.Forget(stream);
    }

    /// <summary>W11: why there is no fresh ack in this incarnation; null when it is live, or may join.</summary>
    private RefusalReason? WhyNotLive(StreamHeader header, BatchRef batch, WitnessEffects effects)
    {
        if (_streams.IsUncountedBeyondBound(header) && !_streams.IsAckedByCorrect(batch))
        {
            return RefusalReason.OverLimit;
        }

        RefusalReason? reason = _incarnations.Admit(header, IsSupported(batch), effects, out StreamWitness? forgotten);
        if (reason is null && _streams.Find(header.Id) is { } known)
        {
            _streams.CountIn(known.Witness);
        }

        if (forgotten is not null)
        {
            Forget(forgotten.Id);
        }

        return reason;
    }

    /// <summary>W11: tells whether a batch may have a certificate that only its publisher holds.</summary>
    private bool IsSupported(BatchRef batch) => _streams.Find(batch.Stream) is { } stream
        && (stream.Witness.IsKept(batch) || _streams.IsAckedByCorrect(batch));

    /// <summary>A stream that becomes known takes the acks that came before it (C3); its caller certifies what they complete.</summary>
    private KnownStream StreamFor(StreamId id, WitnessEffects effects)
    {
        if (_streams.Find(id) is { } known)
        {
            return known;
        }

        KnownStream stream = _streams.For(id);
        _unknownAcks.Take(id).ForEach(ack => _tally.Count(stream, ack, effects));
        return stream;
    }
}
