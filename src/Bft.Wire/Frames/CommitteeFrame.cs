using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>A message about a change of committee.</summary>
/// <param name="Message">The bytes of a <see cref="CommitteeMessage"/>.</param>
internal sealed record CommitteeFrame(ReadOnlyMemory<byte> Message) : IPublishRequest, IPublishReply, IStatusRequest, IStatusReply, IExchangeRequest
{
    private const int LengthMax = 4 * 1024 * 1024;
    private const int ExtensionLengthMax = 64 * 1024;

    /// <summary>The bytes of the message's extension. They may be empty.</summary>
    public ReadOnlyMemory<byte> Extension { get; init; }

    FrameKind IFrame.Kind => FrameKind.Committee;

    public static CommitteeFrame From(CommitteeMessage message)
    {
        ArgumentNullException.ThrowIfNull(message);
        return new CommitteeFrame(message.Encode()) { Extension = message.EncodeExtension() };
    }

    /// <summary>Parses the message with its extension, without verifying it. Returns false if it is malformed.</summary>
    public bool TryParse(ClusterId cluster, [NotNullWhen(true)] out CommitteeMessage? message) =>
        CommitteeMessage.TryParse(cluster, Message.Span, Extension.Span, out message);

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Bytes(1, Message.Span);
        writer.Bytes(2, Extension.Span);
    }

    internal static CommitteeFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> message = default, extension = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref message) || reader.Bytes(2, ref extension);
        }

        return reader.IsWhole && message.TryOpaque(1, LengthMax, out ReadOnlyMemory<byte> value)
            && extension.TryOptional(1, ExtensionLengthMax, out ReadOnlyMemory<byte> more)
            ? new CommitteeFrame(value) { Extension = more }
            : null;
    }
}
