using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A witness acks afresh only where it may: not before enough peers answered at a start, nor where it may have acked and lost its memory of it (W9); not behind a link whose target
/// it does not store (W1), in a stream whose publisher it proved faulty (W10), or on its publisher's word alone in an incarnation that it retired (W11).
/// It calls an incarnation retired only if it has retired that one or a higher one itself.
/// </summary>
/// <remarks>W9 is asked of every witness that follows the protocol, also of one whose disk was wiped, rolled back or damaged: those it is for.</remarks>
internal sealed class FreshAcks : Checker
{
    private const long Millisecond = 1_000_000;
    private const long PatienceMilliseconds = 10_000; // W9
    private const ulong SilenceMilliseconds = 48 * 3_600_000; // W9
    private const long FreshMilliseconds = 30_000;    // W11
    private const long PauseMilliseconds = 5_000;     // what came meanwhile is taken at the time of the last tick

    private readonly SortedDictionary<int, WitnessMemory> _memories = [];
    private readonly HashSet<(int Witness, BatchRef Batch)> _acked = [];
    private readonly HashSet<(int Witness, BatchRef Batch)> _kept = [];
    private readonly HashSet<(int Witness, StreamId Stream)> _mayRejoin = [];
    private readonly Dictionary<(object Stream, uint Epoch, BatchRef Batch), HashSet<int>> _counted = [];
    private (int Witness, BatchRef Batch) _overruled;
    private (int Witness, VerifiedStatement? Batch) _offered;

    public override string Name => "fresh-acks";

    public override void OnReplayed(int witness, ulong mark, bool isDiskLost)
    {
        WitnessMemory memory = MemoryOf(witness);
        memory.Restore(mark, isDiskLost);

        // A commit that was under way at the crash may have stored a tip that was never reported.
        foreach (BatchRef tip in Facts.ContentsOf(witness)?.Store.Streams.Select(log => log.Tip).OfType<BatchRef>() ?? [])
        {
            memory.StreamOf(tip.Stream).Tip = tip;
        }
    }

    public override void OnClock(int witness, long milliseconds) => MemoryOf(witness).OnClock((ulong)milliseconds);

    public override void OnOffered(int witness, VerifiedBatch batch)
    {
        bool isOverruled = Facts.Sightings.Find(batch.Digest)?.Previous is { } previous
            && Facts.ContentsOf(witness)?.Role.Find(previous.Stream) is { } stream
            && stream.AckedAt(previous.Sequence)?.Reference == previous && stream.Contradicts(previous);
        _offered = (witness, batch.Statement);
        _overruled = isOverruled ? (witness, batch.Reference) : default;

        // W11: the incarnation joins with this batch, even if a certificate then stores it without an ack.
        if (MemoryOf(witness).IsRetired(batch.Reference.Stream) && HasSupport(witness, batch.Reference))
        {
            _mayRejoin.Add((witness, batch.Reference.Stream));
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        WitnessMemory memory = MemoryOf(witness);
        switch (record)
        {
            case RunRecord { Last: null, Run: var run }:
                memory.Begin(run.Value);
                break;
            case LostMemoryRecord { Until: var until }:
                OnMemoryLost(witness, memory, until);
                break;
            case EvidenceRecord { Evidence: { Witness: null, Slot.Stream: var proven } }:
                memory.Note(new Fact(FactKind.PublisherProven, proven));
                break;
            case KeptRecord kept:
                _kept.Add((witness, kept.Batch));
                break;
            case RetiredRecord { Header: var header }:
                OnRetired(witness, memory, header);
                break;
            case CertificateRecord or JumpRecord:
                BatchRef tip = ((record as JumpRecord)?.Certificate ?? ((CertificateRecord)record).Certificate).Batch;
                memory.StreamOf(tip.Stream).End = Math.Max(memory.StreamOf(tip.Stream).End, tip.Sequence.Value + 1);
                break;
            case BatchRecord { Batch: var batch, AckBase: not null }:
                _acked.Add((witness, batch.Reference));
                OnAcked(witness, memory, batch.Statement);
                break;
            case AckRecord { Statement: var kept } when _acked.Add((witness, kept.Reference)):
                // E7: an ack that is only renewed is not fresh.
                OnAcked(witness, memory, kept);
                break;
            default:
                break;
        }
    }

    public override void OnAcksCounted(int witness, IReadOnlyList<CountedAck> acks)
    {
        // A faulty witness's ack does not count if it has shown another one for the slot.
        foreach ((VerifiedAck ack, object stream) in acks.Where(counted => Facts.IsCorrect(counted.Ack.Witness.Value)))
        {
            _counted.TryAdd((stream, ack.Epoch.Value, ack.Batch), []);
            _counted[(stream, ack.Epoch.Value, ack.Batch)].Add(ack.Witness.Value);
        }
    }

    public override void OnSealed(int witness, ulong mark)
    {
        WitnessMemory memory = MemoryOf(witness);
        memory.Seal(mark);

        // Not when it was recorded: the target's tip may rise in the same step.
        foreach ((BatchRef batch, StreamId target, Ancestor link) in memory.Linked)
        {
            if (Facts.IsCorrect(witness) && !IsSetAside(witness, target) && !(memory.StreamOf(target).Tip is { } tip
                && (tip.Sequence > link.Sequence || tip == new BatchRef(target, link.Sequence, link.Digest))))
            {
                Fail($"{NameOf(witness)} acks {batch}, whose link leads to slot {link.Sequence} of {target}, which it does not store (W1).", witness);
            }
        }

        memory.Linked.Clear();
    }

    public override void OnDurable(int witness, ulong mark) => MemoryOf(witness).Durable(mark);

    public override void OnStored(int witness, StoredTip tip) => MemoryOf(witness).StreamOf(tip.Certificate.Batch.Stream).Tip = tip.Certificate.Batch;

    public override void OnRecalled(int witness, int from, RecallFrame frame)
    {
        WitnessMemory memory = MemoryOf(witness);
        if (frame.Answers?.Value == memory.Run)
        {
            memory.Answered.Add(from);
        }

        // What liars show may not hold.
        if (Facts.IsCorrect(from) && Facts.Sightings.Bundle(frame.Bundle.Span) is { } shown && shown.Root.Witness == witness
            && Facts.HasSameKey(witness, shown.Root.Epoch, Facts.EpochOf(witness)) && shown.Root.Run != memory.Run && shown.Root.Mark > memory.Replayed)
        {
            memory.ShownBy ??= from;
        }
    }

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is RefusalFrame { Reason: RefusalReason.Retired } refusal && Facts.IsCorrect(from)
            && _offered is { Batch: { } offered } && (_offered.Witness, offered.Reference.Slot) == (from, refusal.Slot))
        {
            CheckRetired(from, offered);
        }

        if (frame is not (AcksFrame or RefusalFrame) || !_memories.TryGetValue(from, out WitnessMemory? memory)
            || Facts.Sightings.Of(from, frame).Bundle is not { } bundle || bundle.Root.Witness != from)
        {
            return;
        }

        bool isLossKnown = memory.Has(new Fact(FactKind.MemoryLost, default));
        if (isLossKnown && bundle.Acks.Any(ack => memory.MayHaveForgotten(ack.Batch.Stream)))
        {
            Fail($"{NameOf(from)} shows its ack of {bundle.Acks[0].Batch}, and knows that it may have forgotten what it acked there (W9).", from);
        }
        else if (!isLossKnown && memory.ShownBy is { } peer)
        {
            Fail($"{NameOf(from)} shows its ack of {bundle.Acks[0].Batch}, though {NameOf(peer)} showed it a root of its own that its disk does not hold (W9).", from, peer);
        }
        else if (WhyTooSoon(memory, Facts.MembersOf(bundle.Root.Epoch)!) is { } reason)
        {
            Fail($"{NameOf(from)} shows its ack of {bundle.Acks[0].Batch} {reason} (W9).", from);
        }
    }

    public override void OnStarted(int party)
    {
        if (!_memories.TryGetValue(party, out WitnessMemory? memory))
        {
            return;
        }

        if (memory.Has(new Fact(FactKind.MemoryLost, default)) && !Facts.KnowsMemoryLost(party))
        {
            Fail($"{NameOf(party)} came back and forgot that it had lost its memory (W9).", party);
        }

        foreach ((StreamId stream, StreamHeader header) in Facts.IsCorrect(party) ? memory.Headers : [])
        {
            if (memory.Has(new Fact(FactKind.PublisherProven, stream)) && !Facts.KnowsProven(party, stream))
            {
                Fail($"{NameOf(party)} came back and forgot that the publisher of {stream} is proven faulty (W10).", party);
            }

            if (memory.IsRetired(stream) && !Facts.KnowsRetired(party, header) && !Facts.Purges.IsPurgedAt(party, stream)
                && !HasRejoinedAtStart(party, header))
            {
                Fail($"{NameOf(party)} came back and forgot that {stream} is retired (W11).", party);
            }
        }
    }

    public override void OnCrashed(int party)
    {
        if (_memories.TryGetValue(party, out WitnessMemory? memory))
        {
            memory.Crash();
            _mayRejoin.RemoveWhere(stream => stream.Witness == party);
            _overruled = default;
        }
    }

    private static string? WhyTooSoon(WitnessMemory memory, Membership members)
    {
        int witnesses = members.Count;
        int answers = members.CountOf(memory.Answered);
#if PLANTED
        answers = Crypto.Planted.Is("canary-fresh-acks") ? 0 : answers;
#endif
        return answers < witnesses - ((witnesses - 1) / 3) - 1 ? $"when {answers} of its peers have answered"
            : answers < witnesses - 1 && memory.LongestWait < PatienceMilliseconds
                ? "before the last of its peers had their time to answer"
            : null;
    }

    /// <summary>The silence lasts two days by the witness's clock, or by an earlier clock of its own that was ahead.</summary>
    private void OnMemoryLost(int witness, WitnessMemory memory, ulong recorded)
    {
        const ulong Rounding = 1_000;
        ulong due = memory.Clock + SilenceMilliseconds;
        memory.Note(new Fact(FactKind.MemoryLost, default));
        memory.ForgottenUntil = Math.Max(memory.ForgottenUntil, due);
        if (Facts.IsCorrect(witness))
        {
            Fail($"{NameOf(witness)} declares a loss of data, and its disk has lost nothing (W9).", witness);
        }
        else if (recorded < due || recorded > memory.HighestClock + SilenceMilliseconds + Rounding)
        {
            Fail($"{NameOf(witness)} stays silent until {recorded} after a loss of data, and not until {due} (W9).",
                witness);
        }
    }

    private void OnAcked(int witness, WitnessMemory memory, VerifiedStatement batch)
    {
        BatchRef reference = batch.Reference;
        StreamHeader header = batch.Statement.Header;
        if (Facts.IsCorrect(witness) && memory.Has(new Fact(FactKind.PublisherProven, reference.Stream)))
        {
            Fail($"{NameOf(witness)} acks {reference} of a publisher that it has proven faulty there (W10).", witness);
        }

        if (memory.IsRetired(reference.Stream))
        {
            memory.NoteAgain(FactKind.ListedAgain, reference.Stream);
            if (Facts.IsCorrect(witness) && !MayRejoin(witness, reference.Stream))
            {
                Fail($"{NameOf(witness)} acks {reference} in an incarnation that it retired (W11).", witness);
            }
        }

        if (_overruled == (witness, reference))
        {
            Fail($"{NameOf(witness)} acks {reference}, which builds on an ack that a certificate overruled (W1).", witness);
        }

        memory.Note(new Fact(FactKind.Acked, reference.Stream));
        memory.Headers.TryAdd(reference.Stream, header);
        int live = memory.Headers.Count(known => known.Value.Publisher == header.Publisher && known.Value.Topic == header.Topic
            && memory.Has(new Fact(FactKind.Acked, known.Key)) && !memory.IsRetired(known.Key)
            && !Facts.Purges.IsPurgedAt(witness, known.Key));
        if (Facts.IsCorrect(witness) && live > Facts.Plan.LiveIncarnations)
        {
            Fail($"{NameOf(witness)} acks in {live} incarnations of one publisher and topic; {Facts.Plan.LiveIncarnations} are the most (W11).", witness);
        }

        StreamMemory stream = memory.StreamOf(reference.Stream);
        stream.LastAck = (reference.Sequence.Value, Facts.Now);
        if (batch.Statement.Ancestor is { Kind: AncestorKind.Link } link
            && !Facts.Purges.IsLinkPurgedAt(witness, Facts.Sightings.Statement(batch.Statement.Bytes.Span)!))
        {
            memory.Linked.Add((reference, new StreamHeader(header.Cluster, header.Publisher, header.Topic, link.Incarnation).Id, link));
        }
    }

    /// <summary>W11: a start lists a retired incarnation again for a kept batch, and remembers the retirement.</summary>
    private bool HasRejoinedAtStart(int witness, StreamHeader header) =>
        Facts.ContentsOf(witness)?.Role is { } role && role.IsRetired(header)
        && role.Find(header.Id)?.NextToAck is { } next && _kept.Contains((witness, next));

    private bool MayRejoin(int witness, StreamId stream) =>
        _mayRejoin.Contains((witness, stream)) || _kept.Any(kept => kept.Witness == witness && kept.Batch.Stream == stream)
        || _acked.Any(acked => acked.Batch.Stream == stream && HasSupport(witness, acked.Batch));

    /// <summary>Tells whether f + 1 others may have acked a batch that the witness does not store.</summary>
    private bool HasSupport(int witness, BatchRef batch) => !(batch.Sequence <= MemoryOf(witness).StreamOf(batch.Stream).Tip?.Sequence)
        && AckersBeside(witness, batch) > Facts.MembersFor(witness).FaultyMax;

    private int AckersBeside(int witness, BatchRef batch) =>
        Facts.MembersFor(witness).Members.Count(other => other != witness && (!Facts.IsCorrect(other) || _acked.Contains((other, batch))));

    /// <summary>Tells whether a witness keeps a batch, or has counted the acks of f + 1 for it since its stream became known.</summary>
    private bool MayBeCertified(int witness, BatchRef batch) => Facts.ContentsOf(witness)?.Role.Find(batch.Stream) is { } stream
        && (stream.IsKept(batch) || (_counted.GetValueOrDefault((stream, Facts.EpochOf(witness), batch))?.Count ?? 0) > Facts.MembersFor(witness).FaultyMax);

    /// <summary>E6: the checker of take-overs judges whether the witness had a reason for that.</summary>
    private bool IsSetAside(int witness, StreamId stream) => Facts.ContentsOf(witness)?.Role.Find(stream)?.SetAside is not null;

    private void CheckRetired(int witness, VerifiedStatement batch)
    {
        WitnessMemory memory = MemoryOf(witness);
        StreamHeader header = batch.Statement.Header;
        bool isLive = memory.Has(new Fact(FactKind.Acked, header.Id)) && !memory.IsRetired(header.Id);
        bool isBelowMark = memory.Headers.Values.Any(other => (other.Publisher, other.Topic) == (header.Publisher, header.Topic)
            && other.Incarnation >= header.Incarnation && memory.Has(new Fact(FactKind.Retired, other.Id)));
        if (!IsSetAside(witness, header.Id) && !Facts.Purges.IsPurgedAt(witness, header.Id)
            && !Facts.Changes.IsClosedAt(witness, header)
            && (isLive || !isBelowMark || MayBeCertified(witness, batch.Reference)))
        {
            Fail($"{NameOf(witness)} refuses {batch.Reference} as retired without a reason of its own (W11).", witness);
        }
    }

    private void OnRetired(int witness, WitnessMemory memory, StreamHeader header)
    {
        StreamMemory stream = memory.StreamOf(header.Id);
        memory.NoteAgain(FactKind.Retired, header.Id);
        _mayRejoin.Remove((witness, header.Id));
        memory.Headers.TryAdd(header.Id, header);
        if (Facts.IsCorrect(witness) && !Facts.Plan.HasClockJumps && stream.LastAck is var (sequence, at)
            && sequence >= stream.End && Facts.Now - at < (FreshMilliseconds - (Facts.Plan.PausePpm > 0 ? PauseMilliseconds : 0) - Facts.Plan.TickMilliseconds) * Millisecond)
        {
            Fail($"{NameOf(witness)} retires {header.Id}, in which an ack of the last 30 s is not certified (W11).", witness);
        }
    }

    private WitnessMemory MemoryOf(int witness)
    {
        if (!_memories.TryGetValue(witness, out WitnessMemory? memory))
        {
            _memories.Add(witness, memory = new WitnessMemory());
        }

        return memory;
    }
}
