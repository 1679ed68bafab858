using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>H3: a head with the Merkle path to one of its streams, which reveals no other.</summary>
internal sealed record StreamHead(SignedHead Head, HeadEntry Entry, uint Index, Digest[] Path)
{
    public const int LengthMax = 2048;

    /// <summary>Returns null if the reader has failed before the entry.</summary>
    public static StreamHead? Read(ref StatementReader reader)
    {
        SignedHead head = SignedHead.Read(ref reader);
        return reader.IsFailed
            ? null
            : new StreamHead(head, HeadEntry.Read(ref reader, head.Cluster, head.Topic), reader.U32(), reader.Path(FormatLimits.BodyPathMax));
    }

    public static StreamHead? Parse(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        StreamHead? head = Read(ref reader);
        return reader.IsComplete ? head : null;
    }

    /// <summary>Tells whether the head says that a batch is stored. The caller verifies its signature.</summary>
    public bool Names(BatchRef batch) =>
        Entry.Id == batch.Stream && Entry.End > batch.Sequence && (Entry.End.Preceding != batch.Sequence || Entry.Tip == batch.Digest)
        && Merkle.TryRootFromPath(Merkle.LeafHash(HeadEntry.Encode(Entry)), Index, (uint)Head.Streams, Path, out Digest root)
        && root == Head.Root;

    public byte[] Encode()
    {
        StatementWriter writer = new(stackalloc byte[LengthMax]);
        writer.Bytes(Head.Encode());
        writer.Bytes(HeadEntry.Encode(Entry));
        writer.U32(Index);
        writer.Path(Path);
        return writer.Written.ToArray();
    }
}
