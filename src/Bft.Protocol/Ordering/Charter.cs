using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>O1: the keys that order a topic for some time.</summary>
/// <param name="Serial">Rises with each charter that the topic's owner makes.</param>
/// <param name="Orderers">The keys, in the order in which they lead.</param>
internal sealed record Charter(long Serial, IReadOnlyList<PublicKey> Orderers)
{
    public const int OrderersMax = 16;

    public int Quorum =>
#if PLANTED
        Planted.Is("order-quorum-too-small") ? OneCorrect :
#endif
        CommitteeSize.QuorumOf(Orderers.Count);

    public int OneCorrect => CommitteeSize.FaultyOf(Orderers.Count) + 1;

    public int Length => 8 + 1 + (Orderers.Count * PublicKey.Length);

    public Digest Digest
    {
        get
        {
            StatementWriter writer = new(new byte[Length]);
            Write(ref writer);
            return Sha256.Hash(writer.Written);
        }
    }

    public static Charter Read(ref StatementReader reader)
    {
        long serial = reader.Number();
        int count = reader.U8();
        reader.Require(count is > 0 and <= OrderersMax);
        List<PublicKey> orderers = [];
        while (orderers.Count < count && !reader.IsFailed)
        {
            PublicKey key = reader.PublicKey();
            reader.Require(!orderers.Contains(key));
            orderers.Add(key);
        }

        return new Charter(serial, orderers);
    }

    public PublicKey LeaderOf(long term) => Orderers[(int)(term % Orderers.Count)];

    /// <summary>Returns -1 for a key that is no orderer.</summary>
    public int IndexOf(PublicKey key)
    {
        int index = Orderers.Count - 1;
        while (index >= 0 && Orderers[index] != key)
        {
            index--;
        }

        return index;
    }

    public void Write(ref StatementWriter writer)
    {
        writer.U64((ulong)Serial);
        writer.U8(Orderers.Count);
        foreach (PublicKey key in Orderers)
        {
            writer.PublicKey(key);
        }
    }
}
