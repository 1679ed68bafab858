using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>E13: what a member must have applied before a peer's inventory counts.</summary>
/// <param name="Purges">The peer's purges, which explain why its inventory leaves streams out.</param>
/// <param name="DirectoryTips">The last batches of the directory that the peer has applied.</param>
internal sealed record Prerequisites(IReadOnlyList<PurgeMark> Purges, IReadOnlyList<Slot> DirectoryTips)
{
    /// <summary>The most entries of one page.</summary>
    public const int CountMax = 128;

    public static Prerequisites Read(ref StatementReader reader)
    {
        List<PurgeMark> purges = ReadPurges(ref reader, CountMax);
        List<Slot> tips = [];
        for (int left = reader.Count16(CountMax); left > 0 && !reader.IsFailed; left--)
        {
            tips.Add(new Slot(new StreamId(reader.Digest()), reader.Sequence()));
        }

        return new Prerequisites(purges, tips);
    }

    public static List<PurgeMark> ReadPurges(ref StatementReader reader, int countMax)
    {
        List<PurgeMark> purges = [];
        for (int left = reader.Count16(countMax); left > 0 && !reader.IsFailed; left--)
        {
            purges.Add(new PurgeMark(reader.Topic(), reader.Sequence().Value));
        }

        return purges;
    }

    public static byte[] Encode(IReadOnlyList<PurgeMark> purges)
    {
        byte[] bytes = new byte[2 + purges.Sum(purge => 2 + purge.Topic.Length + 8)];
        StatementWriter writer = new(bytes);
        writer.U16(purges.Count);
        foreach (PurgeMark purge in purges)
        {
            writer.Topic(purge.Topic);
            writer.U64(purge.Counter);
        }

        return bytes;
    }

    public byte[] Encode()
    {
        byte[] bytes = new byte[2 + (DirectoryTips.Count * (Digest.Length + 8))];
        StatementWriter writer = new(bytes);
        writer.U16(DirectoryTips.Count);
        foreach (Slot tip in DirectoryTips)
        {
            writer.Digest(tip.Stream.Digest);
            writer.U64(tip.Sequence.Value);
        }

        return [.. Encode(Purges), .. bytes];
    }
}
