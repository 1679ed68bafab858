using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>All streams of a witness, and what they share. Rules W4 and C3.</summary>
internal sealed class KnownStreams(Roster roster, NodeLimits limits, Recall recall, Offenders offenders) : IWholeWitness
{
    private readonly StreamTable<KnownStream> _streams = new();

    // C3: streams that only an inventory made known. They close the witness to nobody.
    private readonly HashSet<StreamId> _uncounted = []; // bound: the shares of E6
    private StreamCounts _counts = new(limits, ownerOf: null);

    public int Count => _streams.Count;

    public Committee Committee => roster.Committee;

    /// <summary>The clock at the last tick, in milliseconds since 1970.</summary>
    public long NowMs { get; set; }

    /// <summary>E4: the sum of the stored tips over all streams.</summary>
    public long StoredBatches => All.Sum(stream => (long)stream.Witness.StoredEnd.Value);

    /// <summary>E7: the streams with batches that may be acked once the take-over allows it.</summary>
    public StreamTable<StreamWitness> Waiting { get; } = new();

    /// <summary>E6: tells whether the take-over allows acks in a stream. It is null while the journal is replayed.</summary>
    public Predicate<StreamHeader>? IsClear { get; set; }

    /// <summary>Tells whether the topic's policy admits a stream's publisher. Without it, no batch is acked that was only kept.</summary>
    public Predicate<StreamHeader>? Policy { get; set; }

    /// <summary>E5: tells whether stored records of a stream cannot be read.</summary>
    public Predicate<StreamId>? IsDamaged { get; set; }

    /// <summary>In the order of their ids.</summary>
    public IEnumerable<KnownStream> All => _streams;

    public IDirectoryView? Directory { get; set; }

    public PurgedTopics Purged { get; } = new();

    public HeldBytes HeldBytes { get; } = new(limits.HeldBytesMax);

    public UncertifiedSlots UncertifiedSlots { get; } = new(limits);

    /// <summary>W4: first batches that are held for another stream's tip.</summary>
    public AwaitedLinks Links { get; } = new();

    bool IWholeWitness.MayAckIn(StreamHeader? header) => recall.MayAckIn(header);

    bool IWholeWitness.IsWholeAgain => recall.IsWholeAgain;

    public KnownStream? Find(StreamId id) => _streams.GetValueOrDefault(id);

    /// <summary>E6: tells whether nothing is left to get of a batch, because it is stored or purged.</summary>
    public bool IsStored(BatchRef batch) =>
        Find(batch.Stream)?.Witness.RecordedTip?.Sequence >= batch.Sequence || Purged.WasDropped(batch.Stream);

    /// <summary>C3: a stream counts against no bound while all that it has is kept or reserved.</summary>
    public void Uncount(StreamWitness stream)
    {
        if (_uncounted.Add(stream.Id) && stream.Header is { } header)
        {
            _counts.Add(header, -1);
        }
    }

    /// <summary>C3: the stream is listed or certified, so it counts from now on.</summary>
    public void CountIn(StreamWitness stream)
    {
        if (_uncounted.Count > 0 && _uncounted.Remove(stream.Id) && stream.Header is { } header)
        {
            ((IWholeWitness)this).OnNamed(header);
        }
    }

    /// <summary>C3: tells whether a stream does not count yet, and its publisher may begin no other.</summary>
    public bool IsUncountedBeyondBound(StreamHeader header) => _uncounted.Contains(header.Id) && IsAtBound(header);

    /// <summary>The streams from this id on, in order.</summary>
    public IEnumerable<KnownStream> From(StreamId first) => _streams.FromPartOf(first).Where(stream => stream.Id >= first);

    /// <summary>The stream, which becomes known if it is not.</summary>
    public KnownStream For(StreamId id)
    {
        if (!_streams.TryGetValue(id, out KnownStream? stream))
        {
            stream = new KnownStream(new StreamWitness(id, this));
            _streams.TryAdd(stream);
            if (offenders.Contains(id))
            {
                // W10: the evidence came before the stream.
                stream.Witness.RestoreEvidence();
            }
        }

        return stream;
    }

    /// <summary>C3: why a stream that is not known does not begin with this batch; null when it does.</summary>
    public RefusalReason? WhyNotBegun(BatchStatement statement) =>
        IsTooFarAhead(statement.Header) ? RefusalReason.TooFarAhead
        : statement.Sequence.Value >= (ulong)Committee.Limits.WindowSlots ? RefusalReason.OutOfWindow
        : offenders.StreamsOf(statement.Header.Publisher) >= limits.ProvenStreamsMax ? RefusalReason.ProvenFaulty
        : IsAtBound(statement.Header) ? RefusalReason.OverLimit
        : null;

    /// <summary>Adds the name of the limit to a refusal for too many streams.</summary>
    public PublisherRefusal WithLimit(PublisherRefusal refused) => refused.Refusal.Reason == RefusalReason.OverLimit
        ? refused with { Refusal = refused.Refusal with { Limit = _counts.LimitOf(refused.Stream, Directory) } }
        : refused;

    public LimitUse[] UsedLimits()
    {
        (PublicKey key, int most) = _counts.Most;
        int left = Enumerable.Range(0, CommitteeSize.Max).Count(index => Committee.HasUsed(new WitnessIndex(index))) - Committee.Size.Count;
        return
        [
            new(GrowingLimit.KeyStreams, most, limits.StreamsPerPublisherMax, key),
            new(GrowingLimit.Streams, Count - _uncounted.Count, limits.StreamsMax),
            new(GrowingLimit.WitnessIndexes, left, Math.Max(1, CommitteeSize.Max - Committee.Size.Count)),
        ];
    }

    /// <summary>W11: nothing needs the stream any more.</summary>
    public void Forget(StreamId id)
    {
        if (Find(id) is { } stream)
        {
            stream.Witness.Abandon();
            Links.Update(stream);
            _streams.Remove(id);
            if (!_uncounted.Remove(id) && stream.Witness.Header is { } header)
            {
                _counts.Add(header, -1);
            }

            stream.IsForgotten = true;
        }
    }

    /// <summary>The highest count in any stream; 0 when there is none.</summary>
    public int MostOf(Func<KnownStream, int> count) => _streams.Select(count).DefaultIfEmpty().Max();

    // An inventory makes a stream known although no correct witness began it, so W9's limit on the clock is checked here too.
    bool IWholeWitness.MayAck(StreamWitness stream) => roster.IsMember && (Committee.Epoch == Epoch.Zero
        || (stream.Header is { } header && IsClear?.Invoke(header) == true && (stream.IsCertifiedAnywhere || !IsTooFarAhead(header))));

    bool IWholeWitness.MayPublish(StreamHeader header) => Policy?.Invoke(header) == true;

    void IWholeWitness.OnKept(StreamWitness stream) => Waiting.TryAdd(stream);

    void IWholeWitness.OnNamed(StreamHeader header) => _counts.Add(header, _uncounted.Contains(header.Id) ? 0 : 1);

    // E6: a correct witness stores what is set aside here, and waiting for it would close the topic to the publisher's later streams.
    bool IWholeWitness.IsStored(StreamHeader header, Ancestor link) => Find(AwaitedLinks.TargetOf(header, link))?.Witness is { } target
        && ((target.SetAside is { } aside && (link.Sequence <= aside.Sequence || link.Sequence < target.CertifiedEnd))
            || (target.StoredTip is { } tip && (tip.Sequence > link.Sequence || tip == new BatchRef(tip.Stream, link.Sequence, link.Digest))));

    public bool IsAckedByCorrect(BatchRef batch) => Find(batch.Stream)?.Collector.VotesFor(batch) >= Committee.Size.OneCorrect;

    void IWholeWitness.Keep(VerifiedEvidence evidence, WitnessEffects effects) => offenders.Keep(evidence, isKnownStream: true, effects);

    bool IWholeWitness.IsPurged(StreamHeader header, Ancestor link) =>
#if PLANTED
        !Planted.Is("purged-link-awaited") &&
#endif
        Purged.Covers(header.Topic, link.Incarnation);

    private bool IsAtBound(StreamHeader header)
    {
        if (Directory?.OwnerOf != _counts.OwnerOf)
        {
            _counts = new StreamCounts(limits, Directory?.OwnerOf);
            foreach (StreamHeader known in All.Select(stream => stream.Witness.Header).OfType<StreamHeader>())
            {
                ((IWholeWitness)this).OnNamed(known);
            }
        }

        return !_counts.HasRoomFor(header, Count - _uncounted.Count, Directory);
    }

    private bool IsTooFarAhead(StreamHeader header) => header.Incarnation.Counter > Committee.CounterAt(NowMs) + Incarnation.AheadMax;
}
