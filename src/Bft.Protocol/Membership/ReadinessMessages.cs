using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>E4: a member that is about to confirm asks a peer whether it is ready for the change.</summary>
/// <param name="Proposal">The proposal.</param>
/// <param name="AskedAtMs">The member's clock. The answer repeats it, which shows that the answer is fresh.</param>
/// <remarks>It travels as the extension of an empty <see cref="BatchQuestion"/>.</remarks>
internal sealed record ReadinessQuestion(Votes Proposal, long AskedAtMs) : CommitteeMessage
{
    public override byte[] Encode() => new BatchQuestion([]).Encode();

    public override byte[] EncodeExtension() => [.. BytesOf(AskedAtMs), .. Proposal.Encode()];

    internal static ReadinessQuestion? Read(ref StatementReader reader)
    {
        long askedAt = unchecked((long)reader.U64());
        return ReadVotes(ref reader, 1) is [var proposal] ? new ReadinessQuestion(proposal, askedAt) : null;
    }
}

/// <summary>E4: a peer's answer to a <see cref="ReadinessQuestion"/>.</summary>
/// <param name="Possession">The proposal, with the peer's proof of possession if it has the proposed key.</param>
/// <param name="AskedAtMs">The time in the question.</param>
/// <param name="StoredBatches">The sum of the peer's stored tips over all streams.</param>
internal sealed record ReadinessAnswer(Votes Possession, long AskedAtMs, long StoredBatches) : CommitteeMessage
{
    public override byte[] Encode() => [(byte)Type.ReadinessAnswer, .. BytesOf(AskedAtMs), .. BytesOf(StoredBatches), .. Possession.Encode()];

    internal static ReadinessAnswer? Read(ref StatementReader reader)
    {
        (long askedAt, long stored) = unchecked(((long)reader.U64(), (long)reader.U64()));
        reader.Require(stored >= 0);
        return ReadVotes(ref reader, 1) is [var possession] ? new ReadinessAnswer(possession, askedAt, stored) : null;
    }
}
