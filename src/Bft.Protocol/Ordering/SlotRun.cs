using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>O2: the slots of one stream from <paramref name="First"/> up to, and without, <paramref name="End"/>.</summary>
internal readonly record struct SlotRun(StreamHeader Stream, Sequence First, Sequence End)
{
    public const int Length = PublicKey.Length + Incarnation.Length + 8 + 8;

    public long Count => (long)(End.Value - First.Value);

    public static List<SlotRun> ReadAll(ref StatementReader reader, OrderGenesis order, int countMax)
    {
        List<SlotRun> runs = [];
        for (int left = reader.Count16(countMax); left > 0 && !reader.IsFailed; left--)
        {
            StreamHeader stream = new(order.Cluster, reader.PublicKey(), order.Topic, reader.Incarnation());
            SlotRun run = new(stream, reader.Sequence(), reader.Sequence());
            reader.Require(run.First < run.End);
            runs.Add(run);
        }

        return runs;
    }

    public static void WriteAll(ref StatementWriter writer, IReadOnlyList<SlotRun> runs)
    {
        writer.U16(runs.Count);
        foreach (SlotRun run in runs)
        {
            run.Write(ref writer);
        }
    }

    /// <summary>X1: a purge with the counter 0 covers nothing.</summary>
    public static bool IsPurged(StreamHeader stream, ulong purgedUpTo) => purgedUpTo > 0 && stream.Incarnation.Counter <= purgedUpTo;

    public void Write(ref StatementWriter writer)
    {
        writer.PublicKey(Stream.Publisher);
        writer.Incarnation(Stream.Incarnation);
        writer.U64(First.Value);
        writer.U64(End.Value);
    }

    public override int GetHashCode() => Stream.Id.GetHashCode();
}
