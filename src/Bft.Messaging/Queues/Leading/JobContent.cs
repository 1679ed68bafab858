using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Receipts;

namespace Bft.Messaging;

/// <summary>What a leader keeps of a job.</summary>
/// <param name="Message">The job, for the leader's own handlers and for a dead letter. Of a large job, it is the manifest.</param>
/// <param name="Proof">Proves it to other workers. It is null for a consumer without a group.</param>
internal sealed record JobContent(ReceivedMessage Message, BatchProof? Proof) : ISharingContent
{
    public (object Part, long Bytes)? Shared => Proof is null ? null : (Proof, Proof.Bytes);
}

/// <summary>Q4: makes receipts for the jobs of one batch. It hashes the batch once, and only if another process needs one. Thread-safe.</summary>
internal sealed class BatchProof
{
    private readonly Lazy<(Receipt Receipt, ILookup<int, PositionRun> Runs)?> _whole;

    /// <summary>Keeps the batch until a receipt is needed.</summary>
    public BatchProof(DeliveredBatch batch)
    {
        _whole = new(() => Prove(batch, []));
        Bytes = batch.Cost;
    }

    /// <summary>Keeps only the chunks of some jobs.</summary>
    public BatchProof(DeliveredBatch batch, int[] positions)
    {
        _whole = new(Prove(batch, positions));
        Bytes = _whole.Value?.Receipt.Chunks.Sum(chunk => chunk.Bytes.Length) + _whole.Value?.Receipt.Table.Bytes.Length ?? 0;
    }

    /// <summary>About the memory that it keeps.</summary>
    public long Bytes { get; }

    /// <summary>Returns a receipt with each chunk once, or null for a malformed batch.</summary>
    public byte[]? ReceiptFor(IEnumerable<int> positions)
    {
        if (_whole.Value is not var (whole, runs))
        {
            return null;
        }

        int[] wanted = [.. positions.Distinct().Order()];
        return (whole with { Chunks = [.. whole.Chunks.Where(chunk => runs[chunk.Index].Any(HasWanted))], Positions = wanted }).Encode();

        bool HasWanted(PositionRun run) => Array.BinarySearch(wanted, run.First) is var found
            && (found >= 0 || (~found < wanted.Length && wanted[~found] < run.First + run.Count));
    }

    private static (Receipt, ILookup<int, PositionRun>)? Prove(DeliveredBatch batch, int[] positions)
    {
        try
        {
            // Chunk 0 is the table.
            return (batch.ToReceiptWithoutOrder(positions), batch.Chunks.Index()
                .SelectMany(chunk => chunk.Item.Runs, (chunk, run) => (chunk.Index, run)).ToLookup(one => one.Index + 1, one => one.run));
        }
        catch (ArgumentException)
        {
            return null;
        }
    }
}
