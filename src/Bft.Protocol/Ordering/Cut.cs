using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>O8: what a cut says about the frontier after it.</summary>
/// <param name="Streams">The number of streams that have ordered slots and are not purged.</param>
/// <param name="Slots">The number of those slots.</param>
/// <param name="EraStart">B2: the first counter of the newest era that has such a stream.</param>
/// <param name="EraSlots">The number of the slots in that era. Only these are sure to exist, because a restore can lose the others.</param>
/// <param name="Digest">The hash of the list of those streams.</param>
internal readonly record struct FrontierSummary(long Streams, long Slots, ulong EraStart, long EraSlots, Digest Digest)
{
    /// <summary>Returns the number of slots in the streams that a restore has closed up to this counter, or in the others.</summary>
    public long SlotsIn(bool isClosed, ulong closedUpTo)
    {
        long open = EraStart >= closedUpTo ? EraSlots : 0;
        return isClosed ? Slots - open : open;
    }
}

/// <summary>O9: the next charter, with the approvals of the present one.</summary>
internal sealed record Replacement(Charter Charter, OrderVotes Approvals);

/// <summary>O2: one step of an order. It gives the next positions to the slots of its runs.</summary>
/// <param name="Height">The number of the step, from 1.</param>
/// <param name="Previous">The digest of the cut before it, or the order's id.</param>
/// <param name="First">The position of its first slot.</param>
/// <param name="PurgedUpTo">No stream up to this incarnation counter is ordered any more.</param>
/// <param name="Frontier">What is ordered after it.</param>
/// <param name="Runs">The slots.</param>
/// <param name="Replacement">The charter for the later cuts, if this one changes it.</param>
internal sealed record Cut(
    long Height, Digest Previous, long First, ulong PurgedUpTo, FrontierSummary Frontier, IReadOnlyList<SlotRun> Runs,
    Replacement? Replacement)
{
    public const int RunsMax = 512;

    /// <summary>Deleted slots cost a faulty leader nothing, so it must not use up the positions with them.</summary>
    public const int SlotsMax = 1 << 20;

    private Digest? _digest;

    /// <summary>A changed copy has another digest.</summary>
    private Cut(Cut other)
    {
        Height = other.Height;
        Previous = other.Previous;
        First = other.First;
        PurgedUpTo = other.PurgedUpTo;
        Frontier = other.Frontier;
        Runs = other.Runs;
        Replacement = other.Replacement;
    }

    public long End => First + Runs.Sum(run => run.Count);

    public int Length => (7 * 8) + (2 * Digest.Length) + 2 + (Runs.Count * SlotRun.Length) + 1
        + (Replacement is { } next ? next.Charter.Length + next.Approvals.Length : 0);

    public Digest Digest => _digest ??= Hash();

    public static Cut Read(ref StatementReader reader, OrderGenesis order)
    {
        Cut cut = new(
            reader.Number(), reader.Digest(), reader.Number(), reader.U64(),
            new FrontierSummary(reader.Number(), reader.Number(), reader.U64(), reader.Number(), reader.Digest()),
            SlotRun.ReadAll(ref reader, order, RunsMax),
            reader.Flag() ? new Replacement(Charter.Read(ref reader), OrderVotes.Read(ref reader, OrderVoteKind.Approve)) : null);
        reader.Require(!reader.IsFailed && cut.Height > 0 && cut.Runs.All(run => run.Count <= SlotsMax)
            && cut.End - cut.First <= SlotsMax && cut.End <= OrderPosition.BatchMax && (cut.Replacement is null || cut.Runs is []));
        return cut;
    }

    /// <summary>Tells whether another cut can come after this one in the same order.</summary>
    public bool Precedes(Cut later) => later.Height == Height + 1
        ? later.Previous == Digest && later.First == End
        : later.Height > Height && later.First >= End;

    /// <summary>Counts the slots before an earlier position that are not purged. A purge since then makes it 0 or less.</summary>
    public long SlotsBefore(long position) => Frontier.Slots - (End - position);

    /// <summary>Returns the position of a slot, or null if the cut does not have it.</summary>
    public long? PositionOf(Slot slot)
    {
        // A verifier calls this for each batch of a cut, so it makes no list.
        long position = First;
        foreach (SlotRun run in Runs)
        {
            if (run.Stream.Id == slot.Stream && run.First <= slot.Sequence && slot.Sequence < run.End)
            {
                return position + (long)(slot.Sequence.Value - run.First.Value);
            }

            position += run.Count;
        }

        return null;
    }

    /// <summary>Returns each run with the position of its first slot.</summary>
    public List<(SlotRun Run, long Position)> PlacedRuns()
    {
        List<(SlotRun, long)> placed = new(Runs.Count);
        long position = First;
        foreach (SlotRun run in Runs)
        {
            placed.Add((run, position));
            position += run.Count;
        }

        return placed;
    }

    public void Write(ref StatementWriter writer)
    {
        writer.U64((ulong)Height);
        writer.Digest(Previous);
        writer.U64((ulong)First);
        writer.U64(PurgedUpTo);
        writer.U64((ulong)Frontier.Streams);
        writer.U64((ulong)Frontier.Slots);
        writer.U64(Frontier.EraStart);
        writer.U64((ulong)Frontier.EraSlots);
        writer.Digest(Frontier.Digest);
        SlotRun.WriteAll(ref writer, Runs);
        writer.U8(Replacement is null ? 0 : 1);
        Replacement?.Charter.Write(ref writer);
        Replacement?.Approvals.Write(ref writer);
    }

    private Digest Hash()
    {
        StatementWriter writer = new(new byte[Length]);
        Write(ref writer);
        return Sha256.Hash(writer.Written);
    }
}

/// <summary>A cut with commit votes for it. With those of a quorum, it is final (O5).</summary>
internal sealed record VotedCut(Cut Cut, OrderVotes Votes)
{
    public int Length => Cut.Length + Votes.Length;

    /// <summary>O7: false for a final cut that only the digest in the next one proves.</summary>
    public bool HasVotes => Votes.Signatures.Count > 0;

    public static VotedCut Read(ref StatementReader reader, OrderGenesis order)
    {
        Cut cut = Cut.Read(ref reader, order);
        OrderVotes votes = OrderVotes.Read(ref reader, OrderVoteKind.Commit);
        reader.Require(!reader.IsFailed && votes.Vote.Height == cut.Height && votes.Vote.Subject == cut.Digest && votes.Vote.Anchor == default);
        return new VotedCut(cut, votes);
    }

    /// <summary>Reads the final cuts that have replaced the orderers.</summary>
    public static List<VotedCut> ReadReplacements(ref StatementReader reader, OrderGenesis order)
    {
        List<VotedCut> cuts = [];
        int count = reader.U8();
        reader.Require(count <= CharterChain.ReplacementsMax);
        while (cuts.Count < count && !reader.IsFailed)
        {
            VotedCut next = Read(ref reader, order);
            reader.Require(next.Cut.Replacement is not null && next.Votes.Vote.Charter == cuts.Count);
            cuts.Add(next);
        }

        return cuts;
    }

    public static void WriteReplacements(ref StatementWriter writer, IReadOnlyList<VotedCut> cuts)
    {
        writer.U8(cuts.Count);
        foreach (VotedCut cut in cuts)
        {
            cut.Write(ref writer);
        }
    }

    public void Write(ref StatementWriter writer)
    {
        Cut.Write(ref writer);
        Votes.Write(ref writer);
    }
}
