using Bft.Protocol.Model;

namespace Bft.Node;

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

    /// <summary>Returns the bytes of the kept bodies from a slot on.</summary>
    public static long BodyBytesFrom(this StreamLog log, Sequence from)
    {
        Sequence floor = log.Planned.Floor;
        return from <= floor ? log.BodyBytes : log.Index.BodyBytes(from, log.End);
    }
}
