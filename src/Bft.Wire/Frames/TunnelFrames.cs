using System.Buffers;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>Q1: names the tunnel of a call. It is the first frame after the hello.</summary>
/// <param name="Group">The group's topic.</param>
/// <param name="Jobs">The topic of its jobs.</param>
internal sealed record JoinFrame(Topic Group, Topic Jobs) : ITunnelRequest
{
    FrameKind IFrame.Kind => FrameKind.Join;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Text(1, Group.Name);
        writer.Text(2, Jobs.Name);
    }

    internal static JoinFrame? Read(in ReadOnlySequence<byte> bytes) =>
        bytes.TryField(1, out ReadOnlySequence<byte> group) && group.TryTopic(out Topic records)
        && bytes.TryField(2, out ReadOnlySequence<byte> topic) && topic.TryTopic(out Topic jobs)
            ? new JoinFrame(records, jobs)
            : null;
}

/// <summary>Q1: asks for the tunnel's seat, which goes to the highest bid. Zeros withdraw a bid.</summary>
/// <param name="Term">The term that the caller has claimed, or 0.</param>
/// <param name="Rank">Decides between equal terms.</param>
internal sealed record BidFrame(long Term, ulong Rank) : ITunnelRequest
{
    public static BidFrame None { get; } = new(0, 0);

    FrameKind IFrame.Kind => FrameKind.Bid;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Number(1, (ulong)Term);
        writer.Number(2, Rank);
    }

    internal static BidFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        long term = 0;
        ulong rank = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            reader.Number(1, ref term);
            reader.Number(2, ref rank);
        }

        return reader.IsWhole ? new BidFrame(term, rank) : null;
    }
}

/// <summary>Q1: says who has the seat. It answers a join and each bid, and follows each change.</summary>
/// <param name="Term">The term in the holder's bid, or 0 without a holder.</param>
/// <param name="IsYours">Whether this call has the seat.</param>
/// <param name="IsOffered">Whether nobody has it, and this call should bid.</param>
internal sealed record SeatFrame(long Term, bool IsYours = false, bool IsOffered = false) : ITunnelReply
{
    FrameKind IFrame.Kind => FrameKind.Seat;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Number(1, (ulong)Term);
        writer.Flag(2, IsYours);
        writer.Flag(3, IsOffered);
    }

    internal static SeatFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        long term = 0;
        bool isYours = false;
        bool isOffered = false;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            reader.Number(1, ref term);
            reader.Flag(2, ref isYours);
            reader.Flag(3, ref isOffered);
        }

        return reader.IsWhole ? new SeatFrame(term, isYours, isOffered) : null;
    }
}

/// <summary>Q1: bytes that a witness passes between the seat's holder and another call.</summary>
/// <param name="Caller">On the holder's call, the witness's number for the other call. It is 0 on any other call.</param>
/// <param name="Payload">Witnesses do not interpret it.</param>
internal sealed record RelayFrame(ulong Caller, ReadOnlyMemory<byte> Payload) : ITunnelRequest, ITunnelReply
{
    FrameKind IFrame.Kind => FrameKind.Relay;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Number(1, Caller);
        writer.Bytes(2, Payload.Span);
    }

    internal static RelayFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ulong caller = 0;
        ReadOnlySequence<byte> payload = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            reader.Number(1, ref caller);
            reader.Bytes(2, ref payload);
        }

        return reader.IsWhole && payload.TryOptional(1, FrameLimits.RelayBytesMax, out ReadOnlyMemory<byte> copy)
            ? new RelayFrame(caller, copy)
            : null;
    }
}
