using System.Buffers;
using System.Buffers.Binary;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>W12: the fields of a standing or a denial that say which streams a run can continue.</summary>
/// <param name="Releases">The bytes of the releases that the witness would grant.</param>
/// <param name="InUse">The highest incarnation that another open call uses, or zero.</param>
internal sealed record OfferFields(IReadOnlyList<ReadOnlyMemory<byte>> Releases, Incarnation InUse)
{
    public const int ReleasesMax = 64;

    /// <summary>Gives null for a message without an offer.</summary>
    public static bool TryRead(in ReadOnlySequence<byte> message, out OfferFields? offer)
    {
        offer = null;
        if (!message.TryList(4, ReleasesMax, ClaimFrame.ReleaseBytes, ClaimFrame.TryRelease, out ReadOnlyMemory<byte>[] releases)
            || !message.TryField(5, out ReadOnlySequence<byte> inUse))
        {
            return false;
        }

        offer = inUse.TryIncarnation(out Incarnation incarnation) ? new OfferFields(releases, incarnation) : null;
        return offer is not null || (inUse.IsEmpty && releases.Length == 0);
    }

    public void Write(ref FieldWriter writer)
    {
        foreach (ReadOnlyMemory<byte> release in Releases)
        {
            writer.Element(4, release.Span);
        }

        Span<byte> inUse = stackalloc byte[Incarnation.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(inUse, InUse.Counter);
        BinaryPrimitives.WriteUInt64LittleEndian(inUse[sizeof(ulong)..], InUse.Random);
        writer.Bytes(5, inUse);
    }
}
