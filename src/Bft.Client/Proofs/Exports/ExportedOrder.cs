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
    private int _firstCharter;
    private bool _lacksCut;

    internal ExportedOrder()
    {
    }

    /// <summary>The order, with its latest orderers. Check that it is the one you expect.</summary>
    public VerifiedOrder Order => new(_chain!);

    /// <summary>The orderers of each charter that has signed a cut of the export, the earliest first.</summary>
    public IReadOnlyList<IReadOnlyList<PublicKey>> Charters =>
        [.. Enumerable.Range(_firstCharter, _cut!.Votes.Vote.Charter - _firstCharter + 1).Select(number => _chain!.CharterAt(number).Orderers)];

    /// <summary>The position of the first batch, or null before that.</summary>
    public long? FirstBatch { get; private set; }

    /// <summary>The position of the last batch, or null before that.</summary>
    public long? LastBatch { get; private set; }

    /// <summary>The positions between those that the export lacks. A valid export lacks some only if it has heads.</summary>
    public long MissingBatches { get; private set; }

    internal bool HasBegun => _cut is not null;

    /// <summary>O10: whether former orderers have signed cuts to which no digests lead from a cut of the last ones.</summary>
    internal bool RestsOnFormerOrderers { get; private set; }

    /// <summary>O10: returns false unless the bytes prove a later cut of the same order.</summary>
    internal bool TryAddCut(ReadOnlySpan<byte> bytes, ClusterId cluster, Topic topic, ISignatureScheme scheme)
    {
        StatementReader reader = new(bytes);
        return OrderProof.Read(ref reader) is { } proof && reader.IsComplete
            && proof.Verify(_chain ?? proof.Begin(cluster, topic, scheme)) is { } chain && TryFollow(chain, proof.Final);
    }

    /// <summary>Takes a final cut, and the replacements on the way to it. Returns false if one cannot follow the cut before it.</summary>
    internal bool TryFollow(CharterChain chain, VotedCut final)
    {
        _chain = chain;
        if (_cut is null)
        {
            _cut = final;
            _firstCharter = final.Votes.Vote.Charter;
            return true;
        }

        Digest last = _cut.Cut.Digest;
        IEnumerable<VotedCut> between = chain.Replacements.Take(final.Votes.Vote.Charter).Skip(_cut.Votes.Vote.Charter);
        foreach (VotedCut cut in between.Where(cut => cut.Cut.Digest != last).Append(final))
        {
            if (!_cut.Cut.Precedes(cut.Cut))
            {
                return false;
            }

            _lacksCut |= cut.Cut.Height != _cut.Cut.Height + 1;
#if PLANTED
            _lacksCut &= !Planted.Is("former-orderers-rewrite");
#endif
            RestsOnFormerOrderers |= _lacksCut && cut.Votes.Vote.Charter > _cut.Votes.Vote.Charter;
            _cut = cut;
        }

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
