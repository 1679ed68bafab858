using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>H1: what a head says about one stream.</summary>
/// <param name="Header">The stream.</param>
/// <param name="Floor">The lowest slot whose body is kept.</param>
/// <param name="End">The slot above the stored tip.</param>
/// <param name="Tip">The digest of that tip.</param>
internal sealed record HeadEntry(StreamHeader Header, Sequence Floor, Sequence End, Digest Tip)
{
    public const int Length = 96;

    /// <summary>The most entries in one frame or record.</summary>
    public const int PartMax = 4096;

    public StreamId Id => Header.Id;

    public static HeadEntry Read(ref StatementReader reader, ClusterId cluster, Topic topic)
    {
        StreamHeader header = new(cluster, reader.PublicKey(), topic, reader.Incarnation());
        HeadEntry entry = new(header, reader.Sequence(), reader.Sequence(), reader.Digest());
        reader.Require(entry.Floor <= entry.End);
        return entry;
    }

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static HeadEntry[]? ParseAll(ReadOnlySpan<byte> bytes, ClusterId cluster, Topic topic)
    {
        StatementReader reader = new(bytes);
        HeadEntry[] entries = new HeadEntry[bytes.Length / Length];
        for (int i = 0; i < entries.Length; i++)
        {
            entries[i] = Read(ref reader, cluster, topic);
        }

        return reader.IsComplete ? entries : null;
    }

    public static byte[] Encode(params ReadOnlySpan<HeadEntry> entries)
    {
        byte[] bytes = new byte[entries.Length * Length];
        StatementWriter writer = new(bytes);
        foreach (HeadEntry entry in entries)
        {
            writer.PublicKey(entry.Header.Publisher);
            writer.Incarnation(entry.Header.Incarnation);
            writer.U64(entry.Floor.Value);
            writer.U64(entry.End.Value);
            writer.Digest(entry.Tip);
        }

        return bytes;
    }

    public static Digest[] LeavesOf(HeadEntry[] entries) => Array.ConvertAll(entries, entry => Merkle.LeafHash(Encode(entry)));
}
