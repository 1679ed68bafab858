using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>W8: my acks that no certificate covers are told to the peers again, ever more slowly: one lost message must not stop a stream.</summary>
internal sealed class AckExchange
{
    /// <summary>Unit: ticks.</summary>
    private const int FirstTicks = 50;

    /// <summary>Unit: ticks.</summary>
    private const int MaxTicks = 1000;

    /// <summary>Most acks told again in one tick.</summary>
    private const int AgainMax = 32;

    /// <summary>Most acks that a new connection begins with, some 250 bytes each: what a peer takes in may not follow how many there are.</summary>
    private const int ConnectedMax = 4096;

    private readonly Queue<Waiting> _waiting = new(); // in turn, for no few streams may keep the others from it; walked at every tick
    private readonly HashSet<KnownStream> _streams = []; // the same
    private long _tick;

    /// <summary>No ack will be told again. With many streams it does not look, because each turn of the core asks.</summary>
    public bool IsIdle => _waiting.Count <= AgainMax && _waiting.All(static waiting => waiting.IsStored);

    /// <summary>An ack of the stream was told for the first time.</summary>
    public void OnSigned(KnownStream stream)
    {
        if (_streams.Add(stream))
        {
            _waiting.Enqueue(new Waiting(stream, _tick));
        }
    }

    /// <summary>What is not certified is in streams that wait: the idle ones are not looked at. What is too much at once comes with the ticks, as to all.</summary>
    public void OnPeerConnected(WitnessIndex peer, WitnessEffects effects)
    {
        int left = ConnectedMax;
        foreach (Waiting waiting in _waiting)
        {
            VerifiedAck[] signed = [.. waiting.Signed.Take(left)];
            left -= signed.Length;
            effects.PeerResends.AddRange(Bundles(signed).Select(bundle => ((WitnessIndex?)peer, bundle)));
        }
    }

    public void OnTick(WitnessEffects effects)
    {
        _tick++;
        int left = AgainMax;
        for (int i = _waiting.Count; i > 0 && left > 0; i--)
        {
            Waiting waiting = _waiting.Dequeue();
            if (!waiting.IsDue(_tick))
            {
                _waiting.Enqueue(waiting);
                continue;
            }

            VerifiedAck[] uncovered = waiting.Uncovered();
            if (uncovered.Length == 0 && !waiting.IsBusy)
            {
                _streams.Remove(waiting.Stream);
                continue;
            }

            _waiting.Enqueue(waiting);

            // The lowest: without them no higher one is certified.
            VerifiedAck[] again = [.. uncovered.Take(left)];
            left -= again.Length;
            effects.PeerResends.AddRange(Bundles(again).Select(bundle => ((WitnessIndex?)null, bundle)));
            waiting.OnTold(_tick, again.Length > 0);
        }
    }

    /// <summary>Acks under one root travel together.</summary>
    private static IEnumerable<AckBundle> Bundles(IEnumerable<VerifiedAck> acks) =>
        acks.GroupBy(ack => ack.Root).Select(group => new AckBundle(group.Key.Statement, group.Key.Signature, [.. group.Select(ack => ack.Leaf)]));

    /// <summary>A stream in which something was acked and is perhaps not certified.</summary>
    private sealed class Waiting
    {
        private BackOff _backOff = new(FirstTicks, MaxTicks);
        private Sequence _from;
        private Sequence _end;

        public Waiting(KnownStream stream, long tick)
        {
            Stream = stream;
            _end = stream.Witness.NextOpen;
            _backOff.Reset(tick);
        }

        public KnownStream Stream { get; }

        /// <summary>Acks go on.</summary>
        public bool IsBusy => !Stream.IsForgotten && Stream.Witness.NextOpen > _end;

        public bool IsStored => Stream.IsForgotten || Stream.Witness.StoredEnd >= Stream.Witness.NextOpen;

        public bool IsDue(long tick) => _backOff.IsDue(tick);

        public IEnumerable<VerifiedAck> Signed => Stream.IsForgotten ? [] : Stream.Witness.SignedAcks;

        /// <summary>Not what was acked only lately: it is on its way.</summary>
        public VerifiedAck[] Uncovered() =>
            Stream.IsForgotten ? [] : [.. Stream.Witness.SignedAcks.Where(ack => ack.Batch.Sequence < _end && !Stream.Witness.IsCovered(ack.Batch.Sequence))];

        public void OnTold(long tick, bool any)
        {
            bool isProgress = Stream.Witness.StoredEnd > _from;
            _from = Stream.Witness.StoredEnd;
            _end = Stream.Witness.NextOpen;
            if (isProgress || !any)
            {
                _backOff.Reset(tick);
            }
            else
            {
                _backOff.Postpone(tick);
            }
        }
    }
}
