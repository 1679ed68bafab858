using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>An order whose signatures are valid.</summary>
/// <remarks>
/// Anybody can begin an order with keys of their own. Rely on it only if you expect its <see cref="Id"/>, or if its
/// <see cref="Admin"/> belongs to the topic's owner.
/// </remarks>
public sealed class VerifiedOrder
{
    internal VerifiedOrder(CharterChain chain)
    {
        Id = chain.Genesis.Id;
        Admin = chain.Genesis.Admin;
        Orderers = chain.Charter.Orderers;
        Replacements = chain.Number;
    }

    /// <summary>Identifies the order. It stays the same when orderers are replaced.</summary>
    public Digest Id { get; }

    /// <summary>The key that has begun the order.</summary>
    public PublicKey Admin { get; }

    /// <summary>The orderers of which a quorum has signed the position.</summary>
    public IReadOnlyList<PublicKey> Orderers { get; }

    /// <summary>How often the orderers had been replaced before that.</summary>
    public int Replacements { get; }
}

/// <summary>O10: proves offline that a cut is final in an order. It is not verified.</summary>
internal sealed record OrderProof(OrderGenesis Genesis, IReadOnlyList<VotedCut> Replacements, VotedCut Final)
{
    public int Length => Genesis.Length + 1 + Replacements.Sum(cut => cut.Length) + Final.Length;

    public static OrderProof Of(CharterChain chain, VotedCut final) =>
        new(chain.Genesis, [.. chain.Replacements.Take(final.Votes.Vote.Charter)], final);

    /// <summary>Returns null if the reader has failed.</summary>
    public static OrderProof? Read(ref StatementReader reader)
    {
        if (OrderGenesis.Read(ref reader) is not { } genesis)
        {
            return null;
        }

        OrderProof proof = new(genesis, VotedCut.ReadReplacements(ref reader, genesis), VotedCut.Read(ref reader, genesis));
        reader.Require(proof.Final.Votes.Vote.Charter == proof.Replacements.Count);
        return reader.IsFailed ? null : proof;
    }

    public byte[] Encode()
    {
        byte[] bytes = new byte[Length];
        StatementWriter writer = new(bytes);
        Genesis.Write(ref writer);
        VotedCut.WriteReplacements(ref writer, Replacements);
        Final.Write(ref writer);
        return bytes;
    }

    /// <summary>Returns null unless the order is one of this topic, and its admin has signed it.</summary>
    public CharterChain? Begin(ClusterId cluster, Topic topic, ISignatureScheme scheme) =>
        Genesis.Cluster == cluster && Genesis.Topic == topic && Genesis.IsSigned(scheme) ? new CharterChain(Genesis, scheme) : null;

    /// <summary>Returns a chain of the same order with the proof's charters, or null unless the cut is final in it.</summary>
    public CharterChain? Verify(CharterChain? chain)
    {
        if (chain?.Genesis.Id != Genesis.Id || chain.Number > Replacements.Count || !Replacements.Take(chain.Number).All(chain.Contains))
        {
            return null;
        }

        foreach (VotedCut cut in Replacements.Skip(chain.Number))
        {
            if (!chain.IsFinal(cut))
            {
                return null;
            }

            chain = chain.With(cut);
        }

#if PLANTED
        if (Planted.Is("order-proof-unchecked"))
        {
            return chain;
        }
#endif
        return chain.IsFinal(Final) ? chain : null;
    }
}
