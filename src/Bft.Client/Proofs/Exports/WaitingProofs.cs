using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>The proofs of an export whose batches have not all come yet.</summary>
/// <remarks>
/// A publisher with many streams decides how many there are, so too many must not spoil the file. All earlier ones are
/// then forgotten. The writer keeps the same list as the reader, and repeats a proof that the reader has forgotten.
/// </remarks>
internal sealed class WaitingProofs(int statementsMax = 256 * 1024)
{
    private readonly Dictionary<StreamId, (CertifiedRange Range, int Statements)> _ranges = []; // bound: statementsMax
    private int _statements;

    /// <summary>Adds a proof of which the file has so many statements.</summary>
    public void Add(CertifiedRange range, int statements)
    {
        Remove(range.Header.Id);
        if (_statements + statements > statementsMax)
        {
            _ranges.Clear();
            _statements = 0;
        }

        _ranges.Add(range.Header.Id, (range, statements));
        _statements += statements;
    }

    /// <summary>Returns the proof of a batch, or null. A proof is forgotten with its last batch.</summary>
    public CertifiedRange? Take(Slot slot)
    {
        CertifiedRange? range = _ranges.GetValueOrDefault(slot.Stream).Range;
        if (range?.Last == slot.Sequence)
        {
            Remove(slot.Stream);
        }

        return range?.Find(slot.Sequence) is null ? null : range;
    }

    private void Remove(StreamId stream)
    {
        _statements -= _ranges.GetValueOrDefault(stream).Statements;
        _ranges.Remove(stream);
    }
}
