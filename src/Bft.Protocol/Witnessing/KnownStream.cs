using System.Runtime.CompilerServices;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>A stream as a witness role keeps it: its own acks, everybody's acks, and what contradicts.</summary>
internal sealed class KnownStream(StreamWitness witness) : IOfStream
{
    private AckCollector? _collector; // null while nothing is collected: most streams are idle
    private SortedDictionary<(Sequence Sequence, Crypto.Digest Digest), VerifiedStatement>? _shown; // bound: four windows; null while nothing is divergent
    private StrongBox<StreamId>? _awaited;
    private PeerCopies _copies;

    public StreamWitness Witness { get; } = witness;

    public StreamId Id => Witness.Id;

    public AckCollector Collector => _collector ??= new AckCollector(Witness.Committee);

    /// <summary>C3: slots of which acks are kept.</summary>
    public int AckedSlotCount => _collector?.SlotCount ?? 0;

    /// <summary>Something differs from my chain: acks are compared along their chains too (C2).</summary>
    public bool IsDivergent { get; set; }

    /// <summary>The stream whose tip the first batch here, which links to it, is held for (W4).</summary>
    public StreamId? AwaitedStream
    {
        get => _awaited?.Value;
        set => _awaited = value is { } stream ? new StrongBox<StreamId>(stream) : null;
    }

    /// <summary>S3: what peers have deleted; null until one says so.</summary>
    public Skipping? Skipping { get; set; }

    /// <summary>When an ack of it came last. Unit: milliseconds since 1970.</summary>
    public long HeardAt { get; set; }

    /// <summary>W6: all that is known of it is that others ack there.</summary>
    public bool IsHearsay => Witness is { Header: null, IsCertifiedAnywhere: false, SetAside: null };

    /// <summary>W11: it is no stream of this witness any more.</summary>
    public bool IsForgotten { get; set; }

    /// <summary>The peer to ask next; rises with every order, so that one that is silent or lies is left behind (W8).</summary>
    public int FetchTurn { get; set; }

    /// <summary>X4: how often all peers have been asked for the stream without any progress.</summary>
    public byte FruitlessRounds { get; set; }

    /// <summary>The next batch is waited for so many times as long before it is fetched; see <see cref="Fetches.OnBatch"/>.</summary>
    public byte FetchTimeoutScale { get; set; }

    /// <summary>S2: f + 1 correct witnesses store every slot below this one that this witness stores.</summary>
    public Sequence ReplicatedEnd
    {
        get
        {
            // W4: a witness acks at most two windows above its stored tip, so the tip's certificate proves it for the slots below those.
            ulong unproven = Witness.Limit - Witness.StoredEnd.Value;
            return new Sequence(Math.Max(_copies.End.Value, Witness.StoredEnd.Value - Math.Min(unproven, Witness.StoredEnd.Value)));
        }
    }

    public void OnPeerTip(Roster roster, WitnessIndex peer, Sequence tip) => _copies.OnTip(roster, peer, tip);

    /// <summary>E5: acks, floors and tips are counted within one committee, so those of the old one are dropped.</summary>
    public void OnCommittee() => (_collector, Skipping, _copies) = (null, null, default);

    /// <summary>The stored tip rose: acks at and below it are not needed any more.</summary>
    public void OnRisen()
    {
        _collector?.ForgetBelow(Witness.StoredEnd);
        _collector = _collector?.SlotCount > 0 ? _collector : null;
    }

    /// <summary>C2: in a divergent stream the statements of both sides lead from acks to the slot in dispute, whether I keep their batches or not.</summary>
    /// <returns>True when it is new.</returns>
    public bool Show(VerifiedStatement statement)
    {
        _shown ??= [];
        bool isNew = _shown.TryAdd((statement.Sequence, statement.Digest), statement);
        if (_shown.Count > 4 * Witness.Committee.Limits.WindowSlots)
        {
            _shown.Remove(_shown.Keys.First());
        }

        return isNew;
    }

    public VerifiedStatement? StatementOf(BatchRef batch) => Witness.StatementOf(batch) ?? _shown?.GetValueOrDefault((batch.Sequence, batch.Digest));
}
