using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Sim.Orders;

[Flags]
internal enum Vices
{
    None = 0,

    /// <summary>It leaves out the first publisher.</summary>
    Censors = 1,

    /// <summary>It orders slots that do not exist, and links before their targets.</summary>
    Invents = 2,

    /// <summary>It follows a proposal with another one, and has its records deleted.</summary>
    Equivocates = 4,

    /// <summary>It signs whatever a correct orderer has signed, and publishes the quorums that this makes.</summary>
    SignsAll = 8,

    /// <summary>It calls for the next term all the time.</summary>
    Calls = 16,

    /// <summary>It sends junk, forged proofs and false snapshots.</summary>
    Forges = 32,

    /// <summary>It proposes a charter that nobody has approved.</summary>
    Usurps = 64,

    /// <summary>It writes nothing once the faults have ended.</summary>
    FallsSilent = 128,
}

/// <summary>One of the two processes of a faulty key. Each has the real state machine, and bends its inputs and outputs.</summary>
internal sealed class FaultyOrderer(OrdersRun run, NamedSignatures key, Vices vices) : SimulatedOrderer(run, key)
{
    private (StoredStream Stream, int End)? _heldBack;
    private OrderRecord? _last;
    private (StoredStream Stream, int Floor, long AtMs)? _deletion;
    private int _signedUpTo;

    private CharterChain Chain => Orderer!.Cuts.Chain;

    public override void Step()
    {
        if (Run.AreLiarsQuiet || (!Run.HasFaults && (Has(Vices.FallsSilent) || Run.HasSplitLocks)))
        {
            return;
        }

        bool wasDown = Orderer is null;
        base.Step();
        if (wasDown && Orderer is not null && Has(Vices.Invents) && Run.Topic.Streams.FindLast(Run.Topic.IsClosed) is { } closed)
        {
            base.OnSlots(closed, closed.Batches.Count + closed.Lost + 5, default);
        }

        if (Orderer is null || _last is null || _last.Replacements.Count != Chain.Number || Chain.Charter.IndexOf(Key.PublicKey) < 0)
        {
            return;
        }

        if (Has(Vices.SignsAll) && Run.Random.Next(4) == 0)
        {
            SignAll();
        }

        long term = Run.Ledger.HighestTerm;
        if (Has(Vices.Calls) && _last.Call <= term)
        {
            _last = _last with { Call = term + 1, Proposal = null };
            Send(_last.Encode());
        }

        if (Has(Vices.Forges) && Run.Random.Next(Run.IsAnyBehind ? 4 : 40) == 0)
        {
            Forge();
        }

        if (_deletion is var (stream, floor, atMs) && Run.NowMs >= atMs)
        {
            Run.Records.Delete(stream, floor);
            _deletion = null;
        }

        Flush();
    }

    protected override void OnSlots(StoredStream stream, int end, Ancestor ancestor)
    {
        if (Has(Vices.Censors) && stream.Header.Publisher == OrdersRun.Censored)
        {
            return;
        }

        if (!Has(Vices.Invents))
        {
            base.OnSlots(stream, end, ancestor);
            return;
        }

        // Each batch is held back until the next one has come, so that a link overtakes its target.
        base.OnSlots(stream, stream.Link is null ? 0 : end, default);
        if (_heldBack is var (earlier, earlierEnd))
        {
            base.OnSlots(earlier, earlierEnd + (Run.Random.Next(10) == 0 ? 5 : 0), default);
        }

        _heldBack = (stream, end);
    }

    protected override void Publish(OrderRecord record)
    {
        if (Has(Vices.Usurps) && record.Proposal is not null && Orderer!.Frontier.Height == Orderer.Cuts.Height && Run.Random.Next(2) == 0)
        {
            Charter own = new(long.MaxValue / 4, [Key.PublicKey]);
            OrderVotes approval = Chain.Sign(new OrderVote(OrderVoteKind.Approve, Chain.Number, 0, 0, own.Digest), Key);
            record = record with { Proposal = Orderer.Frontier.Extend([], Orderer.Frontier.PurgedUpTo, new Replacement(own, approval)).Cut };
        }

        _last = record.Snapshot is null ? record : _last;
        Send(record.Encode());
        if (Has(Vices.Equivocates) && record.Commit is { } commit && commit.Cut.Height == Orderer!.Frontier.Height + 1
            && commit.Votes.Vote.Charter == Chain.Number && Run.Random.Next(4) == 0)
        {
            // The other cut has only the first slot, or else none.
            Flush();
            SlotRun[] runs = commit.Cut.End - commit.Cut.First > 1 ? [commit.Cut.Runs[0] with { End = commit.Cut.Runs[0].First.Following }] : [];
            Cut other = Orderer.Frontier.Extend(runs, Orderer.Frontier.PurgedUpTo, null).Cut!;
            Equivocate(record with { Commit = new VotedCut(other, Chain.Sign(commit.Votes.Vote with { Subject = other.Digest }, Key)) });
        }
    }

    /// <summary>The second record goes to another stream, or follows the first one, which is deleted before all have read it.</summary>
    private void Equivocate(OrderRecord second)
    {
        if (Stream is not { } stream || Run.Random.Next(2) == 0)
        {
            Run.Records.Add(Run.Records.NewStream(Key.PublicKey, null), new StoredBatch(Run.NowMs, [second.Encode()]));
            return;
        }

        _deletion = (stream, stream.Batches.Count, Run.NowMs + 100);
        Run.RandomCorrect().Line.Deafen(Key.PublicKey, Run.NowMs + 200);
        Send(second.Encode());
    }

    private bool Has(Vices vice) => vices.HasFlag(vice);

    private void SignAll()
    {
        OrderRecord bare = new(Chain.Genesis.Id) { Replacements = Chain.Replacements };
        for (; _signedUpTo < Run.Ledger.Signed.Count; _signedUpTo++)
        {
            (OrderVotes votes, Cut? cut) = Run.Ledger.Signed[_signedUpTo];
            if (votes.Vote.Charter != Chain.Number || votes.Vote.Height < Orderer!.Cuts.Height || Run.Random.Next(3) > 0)
            {
                continue;
            }

            OrderVotes own = Chain.Sign(votes.Vote, Key);
            OrderVotes all = own.With(Run.Ledger.CertifiedSignaturesOf(votes.Vote));
            bool isQuorum = all.Signatures.Count >= Chain.Charter.Quorum && cut?.Replacement is null;
            Send((cut, isQuorum) switch
            {
                (null, true) => (bare with { Opening = all }).Encode(),
                (null, false) => (bare with { Accept = own }).Encode(),
                (_, true) => (bare with { Final = new VotedCut(cut, all) }).Encode(),
                (_, false) => (bare with { Commit = new VotedCut(cut, own) }).Encode(),
            });
        }
    }

    private void Forge()
    {
        OrderRecord bare = new(Chain.Genesis.Id) { Replacements = Chain.Replacements, Final = Orderer!.Cuts.Top };
        Cut next = Orderer.Frontier.Extend([], 0, null).Cut!;
        OrderVotes own = Chain.Sign(new OrderVote(OrderVoteKind.Commit, Chain.Number, 0, next.Height, next.Digest), Key);
        switch (Run.Random.Next(5))
        {
            case 0:
                byte[] bytes = _last!.Encode();
                bytes[Run.Random.Next(bytes.Length)] ^= (byte)(1 << Run.Random.Next(8));
                Send(bytes[..(Run.Random.Next(2) == 0 ? bytes.Length : Run.Random.Next(bytes.Length))]);
                break;
            case 1:
                IEnumerable<OrdererSignature> copies = Enumerable.Range(0, Run.Random.Next(2) * Chain.Charter.Orderers.Count)
                    .Select(index => own.Signatures[0] with { Orderer = index });
                VotedCut forged = new(next, own.With(copies));
                Run.Ledger.OnForgedProof(OrderProof.Of(Chain, forged));
                Send((bare with { Final = forged }).Encode());
                break;
            case 2:
                Send((_last! with { State = OrdererState.Behind, Proposal = null }).Encode());
                break;
            case 3 or 4 when bare.Final?.Cut.Height == Orderer.Frontier.Height:
                SlotRun[] streams = [.. Orderer.Frontier.Streams.Select(stream => stream with { End = new Sequence(1) })];
                Send((bare with { Snapshot = new SnapshotPart(0, streams) }).Encode());
                break;
            default:
                break;
        }
    }
}
