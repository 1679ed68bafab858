using Bft.Crypto;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>The numbers are those of the format.</summary>
internal enum OrdererState : byte
{
    Normal = 0,

    /// <summary>O6: work has waited too long, so the others answer with their records.</summary>
    Waiting = 1,

    /// <summary>O8: the orderer has missed cuts, so the others also answer with snapshots.</summary>
    Behind = 2,
}

/// <summary>O8: a part of the frontier after the record's final cut.</summary>
/// <param name="Offset">The number of streams in the parts before it.</param>
/// <param name="Streams">Each stream's ordered slots, by rising id.</param>
internal sealed record SnapshotPart(long Offset, IReadOnlyList<SlotRun> Streams);

/// <summary>
/// An orderer's whole state, apart from the frontier. The orderer saves it and then publishes it. Any record may be lost,
/// because the next one replaces it.
/// </summary>
internal sealed record OrderRecord(Digest Order)
{
    /// <summary>No record is longer, so a cluster must allow messages of this size.</summary>
    public const int LengthMax = 512 * 1024;

    /// <summary>The proof of the sender's charter. The terms and votes below belong to that charter.</summary>
    public IReadOnlyList<VotedCut> Replacements { get; init; } = [];

    /// <summary>The highest final cut that the sender knows.</summary>
    public VotedCut? Final { get; init; }

    public OrdererState State { get; init; }

    public long Term { get; init; }

    /// <summary>O6: the highest term that the sender has entered or called for.</summary>
    public long Call { get; init; }

    /// <summary>O4: the cut with which the sender opens its term. Only one record has it.</summary>
    public Cut? Proposal { get; init; }

    /// <summary>O4: the sender's last accept.</summary>
    public OrderVotes? Accept { get; init; }

    /// <summary>O4: a quorum's accepts, of the highest term for which the sender has those.</summary>
    public OrderVotes? Opening { get; init; }

    /// <summary>O5: the sender's last vote above its final cut, which is its lock.</summary>
    public VotedCut? Commit { get; init; }

    /// <summary>O9: all approvals of the next charter that the sender has.</summary>
    public OrderVotes? Approvals { get; init; }

    public SnapshotPart? Snapshot { get; init; }

    /// <summary>Tells whether bytes begin like a record of some other order, such as an earlier one of the same topic.</summary>
    public static bool IsOfOther(ReadOnlySpan<byte> bytes, OrderGenesis order)
    {
        StatementReader reader = new(bytes);
        reader.Tag(StatementTag.OrderRecord);
        return reader.Digest() != order.Id && !reader.IsFailed;
    }

    /// <summary>Returns null unless the bytes are a record of this order. It verifies no signature.</summary>
    public static OrderRecord? Parse(ReadOnlySpan<byte> bytes, OrderGenesis order)
    {
        StatementReader reader = new(bytes);
        reader.Tag(StatementTag.OrderRecord);
        reader.Require(bytes.Length <= LengthMax && reader.Digest() == order.Id);
        OrderRecord record = new(order.Id)
        {
            Replacements = VotedCut.ReadReplacements(ref reader, order),
            Final = reader.Flag() ? VotedCut.Read(ref reader, order) : null,
            State = (OrdererState)reader.U8(),
            Term = reader.Number(),
            Call = reader.Number(),
            Proposal = reader.Flag() ? Cut.Read(ref reader, order) : null,
            Accept = reader.Flag() ? OrderVotes.Read(ref reader, OrderVoteKind.Accept) : null,
            Opening = reader.Flag() ? OrderVotes.Read(ref reader, OrderVoteKind.Accept) : null,
            Commit = reader.Flag() ? VotedCut.Read(ref reader, order) : null,
            Approvals = reader.Flag() ? OrderVotes.Read(ref reader, OrderVoteKind.Approve) : null,
            Snapshot = reader.Flag() ? new SnapshotPart(reader.Number(), SlotRun.ReadAll(ref reader, order, Cut.RunsMax)) : null,
        };
        OrderVotes?[] votes = [record.Accept, record.Opening, record.Commit?.Votes, record.Approvals];
        reader.Require(votes.All(one => one is null || one.Vote.Charter == record.Replacements.Count));
        reader.Require(record.State <= OrdererState.Behind && (record.Snapshot is null || record.Final is not null));
        return reader.IsComplete ? record : null;
    }

    public byte[] Encode()
    {
        const int FixedLength = StatementTag.Length + Digest.Length + 1 + 1 + 8 + 8 + 7;
        int?[] lengths =
        [
            Replacements.Sum(cut => cut.Length), Final?.Length, Proposal?.Length, Accept?.Length, Opening?.Length, Commit?.Length,
            Approvals?.Length, 8 + 2 + (Snapshot?.Streams.Count * SlotRun.Length),
        ];
        byte[] bytes = new byte[FixedLength + (lengths.Sum() ?? 0)];
        StatementWriter writer = new(bytes);
        writer.Tag(StatementTag.OrderRecord);
        writer.Digest(Order);
        VotedCut.WriteReplacements(ref writer, Replacements);
        Optional(ref writer, Final)?.Write(ref writer);
        writer.U8((byte)State);
        writer.U64((ulong)Term);
        writer.U64((ulong)Call);
        Optional(ref writer, Proposal)?.Write(ref writer);
        Optional(ref writer, Accept)?.Write(ref writer);
        Optional(ref writer, Opening)?.Write(ref writer);
        Optional(ref writer, Commit)?.Write(ref writer);
        Optional(ref writer, Approvals)?.Write(ref writer);
        if (Optional(ref writer, Snapshot) is { } part)
        {
            writer.U64((ulong)part.Offset);
            SlotRun.WriteAll(ref writer, part.Streams);
        }

        return bytes;
    }

    /// <summary>Writes whether a field is present, and returns the field.</summary>
    private static T? Optional<T>(ref StatementWriter writer, T? field)
        where T : class
    {
        writer.U8(field is null ? 0 : 1);
        return field;
    }
}
