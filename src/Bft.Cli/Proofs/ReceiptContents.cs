using System.Collections;
using Bft.Cli.Output;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;

namespace Bft.Cli.Proofs;

/// <summary>All that a file of receipts reveals, which can be more than the messages that they are for.</summary>
internal sealed class ReceiptContents
{
    private const int SubjectsMax = 1000;

    private readonly Dictionary<Slot, BitArray> _seen = []; // bound: the certified batches in the file
    private readonly SortedSet<string> _otherSubjects = new(StringComparer.Ordinal); // bound: SubjectsMax
    private long _neighbours;

    public int Batches => _seen.Count;

    public long Neighbours => _neighbours;

    public IReadOnlyCollection<string> OtherSubjects => _otherSubjects;

    /// <summary>Returns the messages that a receipt holds and that none before it has held, in their order.</summary>
    public List<ProvenMessage> Add(VerifiedReceipt receipt)
    {
        Slot slot = receipt.Statement.Reference.Slot;
        if (!_seen.TryGetValue(slot, out BitArray? seen))
        {
            seen = new BitArray(receipt.Statement.Statement.Body.MessageCount);
            _seen.Add(slot, seen);
        }

        // Two receipts can have the same chunk, and each may be for the other's neighbours.
        List<ProvenMessage> added = [.. receipt.Messages.Concat(receipt.Neighbours).Where(message => !seen[message.Position])
            .OrderBy(message => message.Position)];
        foreach (ProvenMessage message in added)
        {
            seen[message.Position] = true;
        }

        _neighbours += added.Count - receipt.Messages.Count;
        _otherSubjects.UnionWith([.. receipt.OtherSubjects.Where(subject => !_otherSubjects.Contains(subject))
            .Take(SubjectsMax - _otherSubjects.Count)]);
        return added;
    }

    public void Say(Action<TerminalText> say)
    {
        if (_neighbours > 0)
        {
            say($"  The file also reveals {Counted.Messages(_neighbours)} of the same chunks. --show prints all that it holds.");
        }

        if (_otherSubjects.Count > 0)
        {
            string more = _otherSubjects.Count == SubjectsMax ? ", and perhaps more" : "";
            say($"  It names the subjects of other messages of its batches: {string.Join(", ", _otherSubjects)}{more}");
        }
    }
}
