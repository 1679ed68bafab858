using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Orders;

/// <summary>Checks an order's promises. It counts a cut as final as soon as the faulty keys could make it so.</summary>
internal sealed class OrderLedger(OrdersRun run)
{
    private readonly Dictionary<OrderVote, HashSet<PublicKey>> _signers = [];
    private readonly Dictionary<(OrderVoteKind Kind, int Charter, long Term, long Height), OrderVote> _chosen = [];
    private readonly Dictionary<OrderVote, List<OrdererSignature>> _certified = [];
    private readonly Dictionary<long, List<(StoredStream Stream, int Slot)>> _proofs = []; // correct orderers' records, by final cut
    private readonly Dictionary<Digest, List<(StoredStream Stream, int Slot)>> _commits = []; // the same, by the cut of their commit
    private readonly Dictionary<StoredStream, int> _scanned = [];
    private readonly Dictionary<StoredStream, int> _ordered = [];
    private readonly List<(Cut Cut, long FinalMs, long Slots)> _cuts = [];
    private readonly List<(StoredStream? Stream, Slot Slot, int Cut)> _positions = [];
    private readonly Dictionary<Slot, long> _positionOf = [];
    private readonly List<Charter> _charters = [run.Chain.Genesis.Charter];
    private long _scannedVersion;
    private long _lastFinalTerm;

    public ModelViolation? Violation { get; private set; }

    /// <summary>The accepts and commits of correct orderers, each once.</summary>
    public List<(OrderVotes Votes, Cut? Cut)> Signed { get; } = [];

    public long HighestTerm { get; private set; }

    public long Openings { get; private set; }

    public long Deliveries { get; private set; }

    public long Skips { get; private set; }

    /// <summary>The batches that cursors have got without a position.</summary>
    public long Unplaced { get; set; }

    /// <summary>Whether correct orderers have committed to different cuts at the next height.</summary>
    public bool HasSplitLocks => Signed.AsEnumerable().Reverse().Select(one => one.Cut).OfType<Cut>()
        .TakeWhile(cut => cut.Height > Cuts).DistinctBy(cut => cut.Digest).Skip(1).Any();

    /// <summary>Whether the last vote is the only one of a correct orderer for the next cut.</summary>
    public bool HasLoneLock => Signed is [.., (var votes, { } cut)] && cut.Height > Cuts && SignersOf(votes.Vote).Count == 1;

    public long End => _positions.Count;

    public int Cuts => _cuts.Count;

    public int Replacements => _charters.Count - 1;

    public Charter Charter => _charters[^1];

    public void Fail(string property, string text)
    {
        string checker = property switch
        {
            "one-order" or "one-proposal" => "consistency",
            "valid-cuts" => "order",
            "progress" => "validity",
            "whole-order" => "completeness",
            "idle-silence" => "bounded",
            "approved" => "one-chain",
            "proofs" => "proofs",
            "false-report" => "accountability",
            _ => "no-crash",
        };
        Violation ??= new ModelViolation(checker, property, $"At {run.NowMs} ms: {text}");
    }

    public bool IsOrdered(StoredStream stream, int end) => run.Topic.IsPurged(stream) || _ordered.GetValueOrDefault(stream) >= end;

    public long? PositionOf(Slot slot) => _positionOf.TryGetValue(slot, out long position) ? position : null;

    /// <summary>Tells whether a correct orderer's proof of a position is kept.</summary>
    public bool IsProvable(long position) => HasProof(_positions[(int)position].Cut);

    public IEnumerable<OrdererSignature> CertifiedSignaturesOf(OrderVote vote) => _certified.GetValueOrDefault(vote) ?? [];

    /// <summary>Notes what correct orderers' records have proved since the last call.</summary>
    public void ScanRecords()
    {
        if (_scannedVersion == run.Records.Version)
        {
            return;
        }

        _scannedVersion = run.Records.Version;
        foreach (StoredStream stream in run.Records.Streams.Where(stream => !run.IsFaulty(stream.Header.Publisher)))
        {
            for (int slot = _scanned.GetValueOrDefault(stream); slot < stream.Batches.Count; _scanned[stream] = ++slot)
            {
                foreach (OrderRecord record in stream.Batches[slot].Messages.Select(bytes => OrderRecord.Parse(bytes.Span, run.Chain.Genesis)!))
                {
                    Add(_proofs, record.Final?.Cut.Height ?? 0, (stream, slot));
                    Add(_commits, record.Commit?.Cut.Digest ?? default, (stream, slot));
                    foreach (OrderVotes votes in new[] { record.Accept, record.Commit?.Votes }.OfType<OrderVotes>())
                    {
                        Add(_certified, votes.Vote, votes.Signatures[0]);
                    }
                }
            }
        }
    }

    public void OnStep(SimulatedOrderer process)
    {
        if (process is FaultyOrderer)
        {
            return;
        }

        Orderer orderer = process.Orderer!;
        HighestTerm = orderer.Cuts.Chain.Number == Replacements ? Math.Max(HighestTerm, orderer.Term) : HighestTerm;
        if (orderer.Cuts.ForkHeight is not null || orderer.Cuts.Height > Cuts)
        {
            Fail("one-order", $"The {process.Key} has a final cut that no quorum has signed, or two at one height.");
        }

        if (orderer.Frontier.Cut is { } cut && cut.Height <= Cuts
            && orderer.Frontier.Streams.Sum(slots => slots.Count) != _cuts[(int)cut.Height - 1].Slots)
        {
            Fail("one-order", $"The frontier of the {process.Key} is not that of the cut {cut.Height}.");
        }

        if (orderer.HasTwin)
        {
            Fail("false-report", $"The correct {process.Key} believes that it runs twice.");
        }
    }

    public void OnIgnored(PublicKey sender)
    {
        if (!run.IsFaulty(sender))
        {
            Fail("false-report", "A record of a correct orderer was reported as malformed.");
        }
    }

    public void OnForgedProof(OrderProof proof)
    {
        if (proof.Verify(proof.Begin(default, run.Topic.Name, NamedSignatures.Scheme)) is not null)
        {
            Fail("proofs", "A proof that only a faulty orderer has signed was accepted.");
        }
    }

    /// <summary>Takes a record that a correct orderer has saved, and may reveal.</summary>
    public void OnSigned(NamedSignatures key, OrderRecord record)
    {
        if (record.Approvals is { } approvals && approvals.Signatures.Any(one => _charters[approvals.Vote.Charter].Orderers[one.Orderer] == key.PublicKey))
        {
            SignersOf(approvals.Vote).Add(key.PublicKey);
        }

        OnSigned(key, record.Accept, null);
        OnSigned(key, record.Commit?.Votes, record.Commit?.Cut);
    }

    public void OnDelivered(long expected, Slot slot, Placement placement)
    {
        Deliveries++;
        if (placement.Position != expected || expected >= End || _positions[(int)expected].Slot != slot)
        {
            Fail("one-order", $"A reader at the position {expected} got {slot} as the position {placement.Position}.");
        }

        if (!placement.HasProof && expected < End && HasProof(_positions[(int)expected].Cut))
        {
            Fail("proofs", $"A reader got the position {expected} without its proof, although that is kept.");
        }

        if (Deliveries % 16 == 0 && placement.HasProof && placement.ToProof() is var proof
            && (proof.Verify(proof.Begin(default, run.Topic.Name, NamedSignatures.Scheme)) is null || proof.Final.Cut.PositionOf(slot) != expected))
        {
            Fail("proofs", $"The proof of the position {expected} does not verify.");
        }
    }

    public void OnSkipped(long expected, long first, long end, long readingBeganMs)
    {
        if (first != expected || end > End)
        {
            Fail("whole-order", $"A reader at the position {expected} skipped from {first} to {end}.");
            return;
        }

        Skips += end - first;
        foreach ((StoredStream? stream, Slot slot, int cut) in _positions[(int)first..(int)end])
        {
            // The digest in the next final cut proves a cut whose own proof is gone.
            bool isNamed = IsKept(_commits.GetValueOrDefault(_cuts[cut].Cut.Digest), readingBeganMs)
                && IsKept(_proofs.GetValueOrDefault(cut + 2), readingBeganMs);
            if (stream is not null && run.Topic.IsKept(stream, (int)slot.Sequence.Value) && (HasProof(cut) || isNamed))
            {
                Fail("whole-order", $"A reader skipped from {first} to {end}, although {slot} and its cut {cut + 1} are kept"
                    + (HasProof(cut) ? "." : ", and the next cut names that."));
            }
        }
    }

    public void OnReadToEnd(long start, long position, Cursor head)
    {
        // O7: a reader that has not seen every cut knows only the sum of the closed streams' slots, in which lost ones count too.
        bool hasSeenAll = start == 0 && _positions.Take((int)Math.Min(position, End)).All(one => HasProof(one.Cut));
        bool isSumTooHigh = !hasSeenAll && _ordered.Any(one => run.Topic.IsClosed(one.Key) && one.Value > one.Key.Batches.Count);
        HashSet<Slot> read = [.. _positions.Take((int)Math.Min(position, End)).Select(one => one.Slot)];
        foreach (StoredStream stream in run.Topic.Streams.Where(stream => !run.Topic.IsPurged(stream) && !(isSumTooHigh && run.Topic.IsClosed(stream))))
        {
            if (head.PositionOf(stream.Header.Id).Next is { IsFirst: false } end && !read.Contains(new Slot(stream.Header.Id, end.Preceding)))
            {
                Fail("whole-order", $"A reader ended at {position}, before the slot {end.Preceding} of the stream {stream.Number}.");
            }
        }
    }

    private static void Add<TKey, T>(Dictionary<TKey, List<T>> lists, TKey key, T item)
        where TKey : notnull
    {
        lists.TryAdd(key, []);
        lists[key].Add(item);
    }

    private bool IsKept(List<(StoredStream Stream, int Slot)>? records, long certifiedByMs) =>
        records?.Exists(one => run.Records.IsKept(one.Stream, one.Slot) && one.Stream.Batches[one.Slot].CertifiedMs <= certifiedByMs) == true;

    /// <summary>A proof that came after a later cut may be that of an orderer which has returned from a crash.</summary>
    private bool HasProof(int cut) =>
        !run.HasLostRecords || IsKept(_proofs.GetValueOrDefault(cut + 1), cut + 1 < Cuts ? _cuts[cut + 1].FinalMs : long.MaxValue);

    private HashSet<PublicKey> SignersOf(OrderVote vote)
    {
        _signers.TryAdd(vote, []);
        return _signers[vote];
    }

    private bool HasQuorum(OrderVote vote)
    {
        IReadOnlyList<PublicKey> keys = _charters[vote.Charter].Orderers;
        return 2 * (SignersOf(vote).Count + keys.Count(run.IsFaulty)) > keys.Count + ((keys.Count - 1) / 3);
    }

    private void OnSigned(NamedSignatures key, OrderVotes? votes, Cut? cut)
    {
        if (votes is not { Vote: var vote } || !SignersOf(vote).Add(key.PublicKey))
        {
            return;
        }

        Signed.Add((votes, cut));

        // A term has one opening, and its correct orderers commit to one cut at each height.
        (OrderVoteKind, int, long, long) place = (vote.Kind, vote.Charter, vote.Term, cut?.Height ?? 0);
        if (cut is null && !HasQuorum(vote))
        {
            return;
        }

        Openings += _chosen.TryAdd(place, vote) && cut is null ? 1 : 0;
        if (_chosen[place] != vote)
        {
            Fail("one-proposal", $"The term {vote.Term} has two different votes of the kind {vote.Kind}, the second by {key}.");
        }
        else if (cut is not null && HasQuorum(vote))
        {
            OnFinal(cut, vote);
        }
    }

    private void OnFinal(Cut cut, OrderVote vote)
    {
        if (cut.Height <= Cuts ? _cuts[(int)cut.Height - 1].Cut.Digest != cut.Digest : cut.Height > Cuts + 1 || vote.Charter != Replacements)
        {
            Fail("one-order", $"The term {vote.Term} has made a cut final at the height {cut.Height}, which the order does not have.");
        }

        if (cut.Height != Cuts + 1)
        {
            return;
        }

        if (cut.First != End || cut.PurgedUpTo > run.Topic.PurgedUpTo)
        {
            Fail("valid-cuts", $"The cut {cut.Height} has a wrong position or purge counter.");
        }

        // O2: nobody can tell lost slots from invented ones, so those may come once leader after leader has failed.
        bool hasStalled = vote.Term - _lastFinalTerm >= Charter.Orderers.Count - 1;
        foreach (SlotRun slots in cut.Runs)
        {
            Order(slots, hasStalled);
        }

        _lastFinalTerm = cut.Replacement is null ? vote.Term : 0;
        _cuts.Add((cut, run.NowMs, _ordered.Where(one => one.Key.Header.Incarnation.Counter > cut.PurgedUpTo).Sum(one => one.Value)));
        if (cut.Replacement is { Charter: var next })
        {
            if (!HasQuorum(new OrderVote(OrderVoteKind.Approve, Replacements, 0, 0, next.Digest)))
            {
                Fail("approved", $"The cut {cut.Height} replaces the orderers without the approval of a quorum.");
            }

            _charters.Add(next);
            HighestTerm = 0;
        }
    }

    private void Order(SlotRun slots, bool hasStalled)
    {
        StoredStream stream = run.Topic.Streams[(int)(slots.Stream.Incarnation.Counter % Incarnation.EraLength) - 1];
        int first = (int)slots.First.Value;
        int end = (int)slots.End.Value;
        bool breaksLink = first == 0 && run.Topic.IsKept(stream, 0) && stream.Link is var (target, last)
            && !IsOrdered(target, Math.Min(last + 1, target.Batches.Count));
        bool isInvented = end > stream.Batches.Count + stream.Lost && !run.Topic.IsPurged(stream) && !(hasStalled && run.Topic.IsClosed(stream));
        if (first != _ordered.GetValueOrDefault(stream) || isInvented || breaksLink)
        {
            Fail("valid-cuts", $"The cut {Cuts + 1} has the slots {first} to {end - 1} of the stream {stream.Number}, which may not come now.");
        }

        _ordered[stream] = end;
        for (int slot = first; slot < end; slot++)
        {
            _positions.Add((slot < stream.Batches.Count ? stream : null, new Slot(stream.Header.Id, new Sequence((ulong)slot)), Cuts));
            _positionOf[_positions[^1].Slot] = _positions.Count - 1;
        }
    }
}
