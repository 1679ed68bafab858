using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Roles;

// What the simulator's checkers read. They count these things themselves, and do not trust the role's counters.
public sealed partial class WitnessRole
{
    internal IEnumerable<StreamWitness> Streams => _streams.All.Select(stream => stream.Witness);

    /// <summary>C3: the acks that wait for their streams, by sender and the oldest first.</summary>
    internal IEnumerable<VerifiedAck> UnknownAcks => _unknownAcks.All;

    /// <summary>W4: the held batches of all streams.</summary>
    internal IEnumerable<VerifiedBatch> HeldBatches => _streams.HeldBytes.Batches;

    /// <summary>W8: the digest over all stored tips.</summary>
    internal Digest TipsDigest => _tips.Digest;

    /// <summary>S2: the slot below which the peers' tips show a stream replicated. Asking changes nothing.</summary>
    internal Sequence? ShownEnd(StreamId stream) => _streams.Find(stream)?.ReplicatedEnd;

    /// <summary>C1: the ack of a witness that counts in a slot, or null.</summary>
    internal VerifiedAck? AckOf(WitnessIndex witness, Slot slot) =>
        _streams.Find(slot.Stream) is { AckedSlotCount: > 0 } stream ? stream.Collector.AckOf(witness, slot.Sequence) : null;
}
