using Bft.Protocol.Bodies;

namespace Bft.Client;

/// <summary>Finds the messages that a receipt holds only because they share a chunk with those that it is for.</summary>
internal static class Neighbours
{
    /// <summary>Returns their positions. A receipt without positions is for all messages, and has none.</summary>
    public static IReadOnlyList<int> Of(IReadOnlyList<ChunkEntry> chunks, IReadOnlyCollection<int> positions)
    {
        ArgumentNullException.ThrowIfNull(positions);
        HashSet<int> wanted = [.. positions];
        return wanted.Count == 0
            ? []
            : [.. chunks.Where(chunk => PositionsIn(chunk).Any(wanted.Contains)).SelectMany(PositionsIn).Except(wanted).Order()];
    }

    public static IEnumerable<int> PositionsIn(ChunkEntry chunk) =>
        chunk.Runs.SelectMany(run => Enumerable.Range(run.First, run.Count));
}
