using System.Buffers;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;

namespace Bft.Messaging;

/// <summary>A copy whose parts have all been read. Its receipt is not verified yet.</summary>
internal sealed record JoinedCopy(CopyRank Rank, MessagePosition[] Parts, byte[] Receipt);

/// <summary>U4: joins the parts of copies, which follow each other in their writer's stream.</summary>
internal sealed class CopyAssembler
{
    private readonly Dictionary<StreamId, Begun> _begun = []; // bound: one receipt in each of the consumer's own streams

    /// <summary>The first parts of the copies whose rest may still come.</summary>
    public IEnumerable<MessagePosition> Beginnings => _begun.Values.Select(copy => copy.Parts[0]);

    /// <summary>Returns a copy with its last part. A copy that any other message interrupts is dropped.</summary>
    public JoinedCopy? Add(MessagePosition position, ReadOnlyMemory<byte> payload)
    {
        _begun.Remove(position.Stream, out Begun? copy);
        if (CopyPart.Parse(payload) is not { } part)
        {
            return null;
        }

        if (part.Number == 0)
        {
            copy = new Begun(part.Rank, [], new ArrayBufferWriter<byte>());
        }

        if (copy is null || copy.Rank != part.Rank || copy.Parts.Count != part.Number || copy.Bytes.WrittenCount > Receipt.LengthMax)
        {
            return null;
        }

        copy.Parts.Add(position);
        copy.Bytes.Write(part.Bytes.Span);
        if (copy.Parts.Count < part.Count)
        {
            _begun[position.Stream] = copy;
            return null;
        }

        return new JoinedCopy(copy.Rank, [.. copy.Parts], copy.Bytes.WrittenSpan.ToArray());
    }

    private sealed record Begun(CopyRank Rank, List<MessagePosition> Parts, ArrayBufferWriter<byte> Bytes);
}
