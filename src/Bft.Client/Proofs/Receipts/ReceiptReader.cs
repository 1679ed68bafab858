using System.Collections;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Verifies a file of receipts offline, as `bft verify` does. It holds one receipt at a time.</summary>
public sealed class ReceiptReader
{
    private readonly ReceiptFileReader _file;
    private readonly ReceiptVerifier _verifier;
    private readonly Dictionary<Slot, BitArray> _proven = []; // bound: the certified batches in the file
    private readonly Dictionary<(Digest Order, long Position), Slot> _placed = []; // bound: the same

    /// <summary>Creates a reader, after the self-test of the signature library.</summary>
    /// <param name="file">It is read once, from its present position. The caller closes it.</param>
    /// <param name="committee">The committee of cluster.yaml.</param>
    /// <exception cref="CryptoLibraryException">libsodium cannot be loaded, or failed the self-test.</exception>
    public ReceiptReader(Stream file, Committee committee)
        : this(file, committee, Ed25519.Instance) => Ed25519.EnsureStrict();

    internal ReceiptReader(Stream file, Committee committee, ISignatureScheme scheme)
    {
        ArgumentNullException.ThrowIfNull(file);
        ArgumentNullException.ThrowIfNull(committee);
        _file = new ReceiptFileReader(file);
        _verifier = new ReceiptVerifier(committee, scheme);
    }

    /// <summary>The number of different batches that the receipts so far belong to.</summary>
    public int Batches => _proven.Count;

    /// <summary>The byte at which the last receipt began.</summary>
    internal long Offset => _file.Offset;

    /// <summary>Tells whether the receipts so far prove a message. A file may prove each only once.</summary>
    public bool Proves(MessagePosition position) =>
        _proven.TryGetValue(new Slot(position.Stream, position.Sequence), out BitArray? proven)
        && position.Index < proven.Length && proven[position.Index];

    /// <summary>Returns the next receipt, or null at the end of the file.</summary>
    /// <exception cref="InvalidDataException">The file is damaged, or the receipt is invalid or repeats a message.</exception>
    public VerifiedReceipt? ReadNext()
    {
        if (_file.Next() is not { } receipt)
        {
            return null;
        }

        VerifiedReceipt verified = _verifier.TryVerify(receipt, out VerifiedReceipt? valid, out RejectReason reason)
            ? valid
            : throw Refusal($"is invalid: {RejectSentence.Of(reason)}.");
        Slot slot = verified.Statement.Reference.Slot;
        if (verified is { Order.Id: var order, OrderPosition.Batch: var batch } && !_placed.TryAdd((order, batch), slot)
            && _placed[(order, batch)] != slot)
        {
            throw Refusal($"has the position {batch} of another batch, so too many orderers are faulty. Keep the file as evidence.");
        }

        if (!_proven.TryGetValue(verified.Statement.Reference.Slot, out BitArray? proven))
        {
            _proven.Add(verified.Statement.Reference.Slot, proven = new BitArray(0));
        }

        foreach (int position in verified.Messages.Select(message => message.Position))
        {
            proven.Length = Math.Max(proven.Length, position + 1);
            if (proven[position])
            {
                throw Refusal($"repeats message {position} of its batch. A receipt file may contain each message only once.");
            }

            proven[position] = true;
        }

        return verified;
    }

    private InvalidDataException Refusal(string why) => new($"receipt {_file.Count} (at byte {_file.Offset}) {why}");
}
