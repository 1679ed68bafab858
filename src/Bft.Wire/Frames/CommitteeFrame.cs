using System.Buffers;
using Bft.Protocol.Membership;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>A message about a change of committee.</summary>
/// <param name="Message">The bytes of a <see cref="CommitteeMessage"/>.</param>
public sealed record CommitteeFrame(ReadOnlyMemory<byte> Message) : IPublishRequest, IPublishReply, IStatusRequest, IStatusReply, IExchangeRequest
{
    private const int LengthMax = 4 * 1024 * 1024;

    FrameKind IFrame.Kind => FrameKind.Committee;

    public static CommitteeFrame From(CommitteeMessage message)
    {
        ArgumentNullException.ThrowIfNull(message);
        return new CommitteeFrame(message.Encode());
    }

    void IFrame.Write(ref FieldWriter writer) => writer.Bytes(1, Message.Span);

    internal static CommitteeFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> message = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref message);
        }

        return reader.IsWhole && message.TryOpaque(1, LengthMax, out ReadOnlyMemory<byte> value) ? new CommitteeFrame(value) : null;
    }
}
