using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>P8: a run's signed promise that it signs nothing more in a stream, so that another run may continue it.</summary>
/// <param name="Epoch">Only the members of this epoch may grant it.</param>
/// <param name="Incarnation">The stream's incarnation.</param>
/// <param name="Tip">The stream's last batch, which is certified.</param>
/// <param name="Number">One above that of the release which the run claimed, or else 1.</param>
/// <param name="Signature">The publisher's signature. Parsing does not check it.</param>
internal sealed record Release(Epoch Epoch, Incarnation Incarnation, BatchRef Tip, ulong Number, Signature Signature)
{
    public const int Length = FieldsLength + Signature.Length;

    private const int FieldsLength = 4 + Incarnation.Length + Digest.Length + 8 + Digest.Length + 8;

    public static Release Sign(StreamHeader header, Epoch epoch, BatchRef tip, ulong number, ISigner signer)
    {
        Release unsigned = new(epoch, header.Incarnation, tip, number, default);
        return unsigned with { Signature = signer.Sign(unsigned.StatementIn(header.Cluster)) };
    }

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static Release? Parse(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        Release release = new(new Epoch(reader.U32()), reader.Incarnation(), reader.BatchRef(), reader.U64(), reader.Signature());
        return reader.IsComplete && release.Number is > 0 and <= long.MaxValue ? release : null;
    }

    /// <summary>Tells whether it is a release of this stream, and the stream's publisher has signed it.</summary>
    public bool IsSigned(StreamHeader header, ISignatureScheme scheme) =>
        header.Id == Tip.Stream && scheme.Verify(header.Publisher, StatementIn(header.Cluster), Signature);

    public byte[] Encode()
    {
        byte[] bytes = new byte[Length];
        StatementWriter writer = new(bytes);
        WriteFields(ref writer);
        writer.Signature(Signature);
        return bytes;
    }

    private byte[] StatementIn(ClusterId cluster)
    {
        byte[] bytes = new byte[StatementTag.Length + Digest.Length + FieldsLength];
        StatementWriter writer = new(bytes);
        writer.Tag(StatementTag.Release);
        writer.Digest(cluster.Digest);
        WriteFields(ref writer);
        return bytes;
    }

    private void WriteFields(ref StatementWriter writer)
    {
        writer.U32(Epoch.Value);
        writer.Incarnation(Incarnation);
        writer.BatchRef(Tip);
        writer.U64(Number);
    }
}
