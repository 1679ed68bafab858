using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>A place in a witness's inventory. The streams come first, and then the retired incarnations.</summary>
/// <param name="Epoch">The epoch for which the reader takes over.</param>
/// <param name="Reading">Identifies one pass over the inventory, so that a page of an earlier pass does not count.</param>
/// <param name="After">The last batch that has been listed, or the default value at the start.</param>
/// <param name="List">0 while streams are listed. Otherwise it is the number of the next list of incarnations, from 1.</param>
internal readonly record struct InventoryCursor(Epoch Epoch, ulong Reading, BatchRef After = default, int List = 0)
{
    internal const int Length = 4 + 8 + (2 * Digest.Length) + 8 + 4;

    internal static InventoryCursor Read(ref StatementReader reader) =>
        new(new Epoch(reader.U32()), reader.U64(), reader.BatchRef(), reader.Count(int.MaxValue));

    internal byte[] Encode()
    {
        byte[] bytes = new byte[Length];
        StatementWriter writer = new(bytes);
        writer.U32(Epoch.Value);
        writer.U64(Reading);
        writer.BatchRef(After);
        writer.U32((uint)List);
        return bytes;
    }
}

/// <summary>E6: asks a witness for the next page of its inventory.</summary>
internal sealed record InventoryRequest(InventoryCursor From) : CommitteeMessage
{
    public override byte[] Encode() => [(byte)Type.InventoryRequest, .. From.Encode()];
}

/// <summary>E5: part of the list of everything that a witness may have helped to certify.</summary>
/// <param name="From">The cursor of the request.</param>
/// <param name="Next">The cursor of the next page, or null on the last.</param>
/// <param name="Run">The witness's run. Pages of different runs do not form one inventory.</param>
/// <param name="TakenOver">The newest epoch for which the witness has taken over.</param>
/// <param name="Tips">Its stored tips.</param>
/// <param name="Open">The batches above those tips that it has acked, kept or reserved.</param>
/// <param name="Retired">A reader ignores these, and a witness sends none.</param>
internal sealed record InventoryPage(
    InventoryCursor From,
    InventoryCursor? Next,
    Run Run,
    Epoch TakenOver,
    IReadOnlyList<BatchRef> Tips,
    IReadOnlyList<BatchRef> Open,
    IReadOnlyList<StreamHeader> Retired) : CommitteeMessage
{
    /// <summary>The most entries in each list of a page.</summary>
    public const int EntriesMax = 2048;

    internal Prerequisites? Prerequisites { get; init; }

    public override byte[] EncodeExtension() => Prerequisites?.Encode() ?? [];

    public override byte[] Encode()
    {
        byte[] rest = new byte[8 + 4 + 2 + Retired.Sum(stream => PublicKey.Length + Incarnation.Length + 2 + stream.Topic.Length)];
        StatementWriter writer = new(rest);
        writer.U64(Run.Value);
        writer.U32(TakenOver.Value);
        writer.U16(Retired.Count);
        foreach (StreamHeader stream in Retired)
        {
            writer.PublicKey(stream.Publisher);
            writer.Incarnation(stream.Incarnation);
            writer.Topic(stream.Topic);
        }

        byte[] next = Next is { } cursor ? [1, .. cursor.Encode()] : [0];
        return [(byte)Type.InventoryPage, .. From.Encode(), .. next, .. BytesOf(Tips), .. BytesOf(Open), .. rest];
    }

    internal static InventoryPage Read(ClusterId cluster, ref StatementReader reader)
    {
        InventoryCursor from = InventoryCursor.Read(ref reader);
        int hasNext = reader.U8();
        reader.Require(hasNext <= 1);
        InventoryCursor? next = hasNext == 1 ? InventoryCursor.Read(ref reader) : null;
        (List<BatchRef> tips, List<BatchRef> open) = (ReadBatches(ref reader, EntriesMax), ReadBatches(ref reader, EntriesMax));
        (Run run, Epoch takenOver) = (new(reader.U64()), new(reader.U32()));
        List<StreamHeader> retired = [];
        for (int left = reader.Count16(EntriesMax); left > 0; left--)
        {
            (PublicKey publisher, Incarnation incarnation, Topic topic) = (reader.PublicKey(), reader.Incarnation(), reader.Topic());
            if (reader.IsFailed)
            {
                break;
            }

            retired.Add(new StreamHeader(cluster, publisher, topic, incarnation));
        }

        return new InventoryPage(from, next, run, takenOver, tips, open, retired);
    }
}
