using System.Buffers;
using Bft.Protocol.Verification;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>Acks of one witness (W7).</summary>
/// <param name="Bundle">The bytes of an <see cref="AckBundle"/>.</param>
internal sealed record AcksFrame(ReadOnlyMemory<byte> Bundle) : IPublishReply, IExchangeRequest
{
    FrameKind IFrame.Kind => FrameKind.Acks;

    void IFrame.Write(ref FieldWriter writer) => writer.Bytes(1, Bundle.Span);

    internal static AcksFrame? Read(in ReadOnlySequence<byte> bytes) =>
        bytes.TryField(1, out ReadOnlySequence<byte> bundle) && bundle.TryAckBundle(out ReadOnlyMemory<byte> value)
            ? new AcksFrame(value)
            : null;
}

/// <summary>Proof of a fault (W10).</summary>
/// <param name="Proof">The bytes of an <see cref="Evidence"/>.</param>
internal sealed record EvidenceFrame(ReadOnlyMemory<byte> Proof) : IExchangeRequest, IEvidenceReply
{
    FrameKind IFrame.Kind => FrameKind.Evidence;

    void IFrame.Write(ref FieldWriter writer) => writer.Bytes(1, Proof.Span);

    internal static EvidenceFrame? Read(in ReadOnlySequence<byte> bytes) =>
        bytes.TryField(1, out ReadOnlySequence<byte> proof) && proof.TryOpaque(1, Evidence.LengthMax, out ReadOnlyMemory<byte> value)
            ? new EvidenceFrame(value)
            : null;
}
