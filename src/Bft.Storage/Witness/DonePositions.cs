using Bft.Protocol.Model;

namespace Bft.Storage;

/// <summary>U2: how far the consumers are done with a stream. The journal's thread changes that, and any thread reads it.</summary>
internal static class DonePositions
{
    public static DonePosition DoneBy(this StreamLog log, string consumer) => Array.Find(log.Done, one => one.Consumer == consumer);

    public static void SetDone(this StreamLog log, DonePosition position) =>
        log.Done = [.. log.Done.Where(one => one.Consumer != position.Consumer), position];

    /// <summary>Returns the first slot that one of the consumers may need. There is at least one consumer.</summary>
    public static Sequence NeededFrom(this StreamLog log, IReadOnlyList<string> consumers) =>
#if PLANTED
        Crypto.Planted.Is("done-by-one-consumer") ? consumers.Max(consumer => log.DoneBy(consumer).End) :
#endif
        consumers.Min(consumer => log.DoneBy(consumer).End);

    /// <summary>Returns about the bytes of the kept bodies from a slot on. It adds up the shorter side of that slot.</summary>
    public static long BodyBytesFrom(this StreamLog log, Sequence from)
    {
        StreamIndex index = log.Index;
        ulong floor = Math.Clamp(log.Planned.Floor.Value, index.First.Value, index.End.Value);
        ulong start = Math.Clamp(from.Value, floor, index.End.Value);
        return start - floor < index.End.Value - start ? Math.Max(0, log.BodyBytes - Sum(floor, start)) : Sum(start, index.End.Value);

        long Sum(ulong first, ulong end)
        {
            long bytes = 0;
            for (ulong slot = first; slot < end; slot++)
            {
                bytes += index[new Sequence(slot)].BodyLength;
            }

            return bytes;
        }
    }
}
