using System.Collections.Concurrent;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>A recorded batch above the stored tip; in one slot there may be the one that was acked and the one that is covered (W5).</summary>
internal sealed record Candidate(VerifiedStatement Statement, Sequence? AckBase, StoredSlot Slot, Candidate? Other);

/// <summary>The batches of a stream that are recorded above its stored tip, by slot. Any thread reads; the thread that owns the journal writes.</summary>
/// <remarks>Bound: the stream's window, twice. It is a dictionary rather than has one: a quick stream needs a new table for almost every batch.</remarks>
internal sealed class CandidateTable() : ConcurrentDictionary<Sequence, Candidate>(concurrencyLevel: 1, capacity: 4)
{
    /// <summary>Of all idle streams; never written to.</summary>
    public static CandidateTable None { get; } = new();

    /// <summary>All, by slot.</summary>
    public IEnumerable<Candidate> InOrder()
    {
        foreach ((Sequence _, Candidate? first) in this.OrderBy(pair => pair.Key))
        {
            for (Candidate? candidate = first; candidate is not null; candidate = candidate.Other)
            {
                yield return candidate;
            }
        }
    }

    public void Add(VerifiedStatement statement, Sequence? ackBase, StoredSlot slot) =>
        this[statement.Sequence] = new Candidate(statement, ackBase, slot, this.GetValueOrDefault(statement.Sequence));

    public Candidate? Find(Sequence sequence, Digest digest)
    {
        Candidate? candidate = this.GetValueOrDefault(sequence);
        while (candidate is not null && candidate.Statement.Digest != digest)
        {
            candidate = candidate.Other;
        }

        return candidate;
    }

    /// <summary>Takes out a covered batch and those before it that its chain names, and all else in their slots.</summary>
    /// <returns>The highest first.</returns>
    /// <exception cref="InvalidOperationException">One was not recorded.</exception>
    public List<Candidate> TakeChain(BatchRef top, Sequence from)
    {
        List<Candidate> chain = [];
        Digest digest = top.Digest;
        for (Sequence sequence = top.Sequence; ; sequence = sequence.Preceding)
        {
            Candidate candidate = Find(sequence, digest) ?? throw new InvalidOperationException($"The covered batch {digest} of slot {sequence} was not recorded.");
            chain.Add(candidate);
            digest = candidate.Statement.Statement.Ancestor.Digest;
            TryRemove(sequence, out _);
            if (sequence == from)
            {
                return chain;
            }
        }
    }

    public void RemoveBelow(Sequence first)
    {
        foreach (Sequence below in Keys.Where(sequence => sequence < first))
        {
            TryRemove(below, out _);
        }
    }
}
