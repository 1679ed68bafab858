using System.Buffers;
using Bft.Crypto;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>
/// Says which directory a witness has applied (D9). On a Directory call it also carries the question or the answer.
/// </summary>
/// <param name="Digest">Differs whenever the directory does. It is zero for a directory without records. D9 has its use in a question.</param>
/// <param name="Message">The bytes of the question or the answer.</param>
internal sealed record DirectoryFrame(Digest Digest, ReadOnlyMemory<byte> Message = default)
    : IPublishReply, ISubscribeReply, IStatusRequest, IStatusReply, ITunnelReply
{
    private const int LengthMax = 1024 * 1024;

    /// <summary>D10: in a question, what an admin's command does with its organisation's lease.</summary>
    public LeaseStep Step { get; init; }

    /// <summary>In a question, the number of that command. Lower numbers get the lease first.</summary>
    public ulong Ticket { get; init; }

    /// <summary>In an answer, a number that changes with the lease's holder. It is 0 from a witness without leases.</summary>
    public ulong Term { get; init; }

    /// <summary>In an answer, whether the command does not hold the lease.</summary>
    public bool MustWait { get; init; }

    /// <summary>In an answer, the directory format that the witness understands. It is 0 before format 2.</summary>
    public int Format { get; init; }

    FrameKind IFrame.Kind => FrameKind.Directory;

    public static DirectoryFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> digest = default, message = default;
        ulong step = 0, ticket = 0, term = 0;
        bool mustWait = false;
        int format = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            reader.Bytes(1, ref digest);
            reader.Bytes(2, ref message);
            reader.Number(3, ref step);
            reader.Number(4, ref ticket);
            reader.Number(5, ref term);
            reader.Flag(6, ref mustWait);
            reader.Number(7, ref format);
        }

        return reader.IsWhole && digest.TryDigest(out Digest value) && step <= (ulong)LeaseStep.Release
            && message.TryOptional(1, LengthMax, out ReadOnlyMemory<byte> copy)
            ? new DirectoryFrame(value, copy) { Step = (LeaseStep)step, Ticket = ticket, Term = term, MustWait = mustWait, Format = format }
            : null;
    }

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Digest(1, Digest);
        writer.Bytes(2, Message.Span);
        writer.Number(3, (ulong)Step);
        writer.Number(4, Ticket);
        writer.Number(5, Term);
        writer.Flag(6, MustWait);
        writer.Number(7, Format);
    }
}
