using System.Buffers;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Verification;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>A batch with its body (P3, W6).</summary>
/// <param name="Batch">Received: its body is a copy in a <see cref="PooledBuffer"/>, which is its <see cref="SignedBatch.BodyOwner"/>.</param>
internal sealed record BatchFrame(SignedBatch Batch) : IPublishRequest, IFetchReply
{
    /// <summary>P5: a hand-over that travels with the batch. It means the same as that frame just before this one.</summary>
    internal CertifiedFrame? HandOver { get; init; }

    /// <summary>P5: the publisher may hand this batch's certificate over late.</summary>
    internal bool DefersCertificate { get; init; }

    FrameKind IFrame.Kind => FrameKind.Batch;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Bytes(1, Batch.Statement.Span);
        writer.Signature(2, Batch.Signature);
        writer.Bytes(3, Batch.Body.Span);
        writer.Bytes(4, HandOver is null ? default : HandOver.Certificate.Span);
        writer.Flag(5, DefersCertificate);
    }

    internal static BatchFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> statement = default, signature = default, body = default, certificate = default;
        bool defers = false;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref statement) || reader.Bytes(2, ref signature) || reader.Bytes(3, ref body)
                || reader.Bytes(4, ref certificate) || reader.Flag(5, ref defers);
        }

        if (!reader.IsWhole
            || !statement.TryOpaque(FrameLimits.StatementBytesMin, FormatLimits.BatchStatementBytesMax, out ReadOnlyMemory<byte> statementBytes)
            || !signature.TrySignature(out Signature value)
            || !certificate.TryOptionalCertificate(out ReadOnlyMemory<byte> handedOver))
        {
            return null;
        }

        PooledBuffer? owner = body.IsEmpty ? null : PooledBuffer.CopyOf(body);
        return new BatchFrame(new SignedBatch(statementBytes, value, owner?.Memory ?? default, owner))
        {
            HandOver = handedOver.IsEmpty ? null : new CertifiedFrame(handedOver, []),
            DefersCertificate = defers,
        };
    }
}
