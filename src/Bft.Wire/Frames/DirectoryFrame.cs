using System.Buffers;
using Bft.Crypto;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>
/// Says which directory a witness has applied (D9). On a Directory call it also carries the question or the answer.
/// </summary>
/// <param name="Digest">Differs whenever the directory does. It is zero for a directory without records, and in a question.</param>
/// <param name="Message">The bytes of the question or the answer.</param>
internal sealed record DirectoryFrame(Digest Digest, ReadOnlyMemory<byte> Message = default)
    : IPublishReply, ISubscribeReply, IStatusRequest, IStatusReply
{
    private const int LengthMax = 1024 * 1024;

    FrameKind IFrame.Kind => FrameKind.Directory;

    public static DirectoryFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> digest = default, message = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref digest) || reader.Bytes(2, ref message);
        }

        return reader.IsWhole && digest.TryDigest(out Digest value)
            && message.TryOptional(1, LengthMax, out ReadOnlyMemory<byte> copy)
            ? new DirectoryFrame(value, copy)
            : null;
    }

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Digest(1, Digest);
        writer.Bytes(2, Message.Span);
    }
}
