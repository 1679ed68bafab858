using Bft.Crypto;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>The numbers are those of the format.</summary>
internal enum OrderVoteKind : byte
{
    /// <summary>O4: the signer accepts the opening of a term.</summary>
    Accept = 1,

    /// <summary>O5: the signer is locked on a cut.</summary>
    Commit = 2,

    /// <summary>O9: the signer agrees to be replaced by another charter.</summary>
    Approve = 3,
}

/// <summary>What an orderer signs.</summary>
/// <param name="Kind">What the vote means.</param>
/// <param name="Charter">The number of charters before the signer's.</param>
/// <param name="Term">The signer's term, or 0 in an approval.</param>
/// <param name="Height">The cut's height, or 0 in an approval.</param>
/// <param name="Subject">The digest of the cut, or of the approved charter.</param>
/// <param name="Anchor">In an accept, the place of the leader's proposal in its stream (O3).</param>
internal readonly record struct OrderVote(OrderVoteKind Kind, int Charter, long Term, long Height, Digest Subject, Digest Anchor = default)
{
    public const int Length = 1 + 1 + 8 + 8 + (2 * Digest.Length);

    public static OrderVote Read(ref StatementReader reader, OrderVoteKind kind)
    {
        reader.Require(reader.U8() == (byte)kind);
        return new OrderVote(kind, reader.U8(), reader.Number(), reader.Number(), reader.Digest(), reader.Digest());
    }

    public void Write(ref StatementWriter writer)
    {
        writer.U8((byte)Kind);
        writer.U8(Charter);
        writer.U64((ulong)Term);
        writer.U64((ulong)Height);
        writer.Digest(Subject);
        writer.Digest(Anchor);
    }

    public byte[] Statement(Digest order)
    {
        byte[] bytes = new byte[StatementTag.Length + Digest.Length + Length];
        StatementWriter writer = new(bytes);
        writer.Tag(StatementTag.OrderVote);
        writer.Digest(order);
        Write(ref writer);
        return bytes;
    }

    public override int GetHashCode() => Subject.GetHashCode();
}

/// <summary>The signature of the orderer with this index in its charter.</summary>
internal readonly record struct OrdererSignature(int Orderer, Signature Signature);

/// <summary>One vote with the signatures of one or more orderers, by rising index. They are not verified.</summary>
internal sealed record OrderVotes(OrderVote Vote, IReadOnlyList<OrdererSignature> Signatures)
{
    public int Length => OrderVote.Length + 1 + (Signatures.Count * (1 + Signature.Length));

    public static OrderVotes Read(ref StatementReader reader, OrderVoteKind kind)
    {
        OrderVote vote = OrderVote.Read(ref reader, kind);
        int count = reader.U8();
        reader.Require(count is > 0 and <= Charter.OrderersMax);
        List<OrdererSignature> signatures = [];
        while (signatures.Count < count && !reader.IsFailed)
        {
            OrdererSignature next = new(reader.U8(), reader.Signature());
            reader.Require(signatures is [] || signatures[^1].Orderer < next.Orderer);
            signatures.Add(next);
        }

        return new OrderVotes(vote, signatures);
    }

    public OrderVotes With(IEnumerable<OrdererSignature> more) =>
        new(Vote, [.. Signatures.UnionBy(more, one => one.Orderer).OrderBy(one => one.Orderer)]);

    public void Write(ref StatementWriter writer)
    {
        Vote.Write(ref writer);
        writer.U8(Signatures.Count);
        foreach ((int orderer, Signature signature) in Signatures)
        {
            writer.U8(orderer);
            writer.Signature(signature);
        }
    }
}
