using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>What an export proves about the order of its batches.</summary>
public sealed class ExportedOrder
{
    private CharterChain? _chain;
    private VotedCut? _cut;

    internal ExportedOrder()
    {
    }

    /// <summary>The order, with its latest orderers. Check that it is the one you expect.</summary>
    public VerifiedOrder Order => new(_chain!);

    /// <summary>The position of the first batch, or null before that.</summary>
    public long? FirstBatch { get; private set; }

    /// <summary>The position of the last batch, or null before that.</summary>
    public long? LastBatch { get; private set; }

    /// <summary>The positions between those that the export lacks. A valid export lacks some only if it has heads.</summary>
    public long MissingBatches { get; private set; }

    internal bool HasBegun => _cut is not null;

    /// <summary>O10: returns false unless the bytes prove a later cut of the same order.</summary>
    internal bool TryAddCut(ReadOnlySpan<byte> bytes, ClusterId cluster, Topic topic, ISignatureScheme scheme)
    {
        StatementReader reader = new(bytes);
        if (OrderProof.Read(ref reader) is not { } proof || !reader.IsComplete
            || proof.Verify(_chain ?? proof.Begin(cluster, topic, scheme)) is not { } chain
            || _cut?.Cut.Precedes(proof.Final.Cut) == false)
        {
            return false;
        }

        _chain = chain;
        _cut = proof.Final;
        return true;
    }

    /// <summary>Returns null unless the latest cut has the batch, and has it after the batch before.</summary>
    internal Placement? Place(Slot slot)
    {
        if (_cut?.Cut.PositionOf(slot) is not { } position || position <= LastBatch)
        {
            return null;
        }

        MissingBatches += position - LastBatch - 1 ?? 0;
        FirstBatch ??= position;
        LastBatch = position;
        return new Placement(_chain!, _cut, position);
    }
}
