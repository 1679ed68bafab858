using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Cli.Dashboard;

/// <summary>When the witnesses say that they stored a batch.</summary>
/// <param name="Time">The time.</param>
/// <param name="IsExact">False if that is the time of a later batch of the stream.</param>
internal sealed record StoredTime(DateTimeOffset Time, bool IsExact);

internal static class StoredTimes
{
    /// <summary>One query gives the time of one batch in each stream.</summary>
    private const int QueriesMax = 50;

    public static async Task<Dictionary<Slot, StoredTime>> FindAsync(
        BftClient client, Topic topic, IEnumerable<Slot> batches, CancellationToken cancellationToken)
    {
        Dictionary<Slot, StoredTime> times = [];
        Slot[][][] streams =
        [
            .. batches.Distinct().GroupBy(slot => slot.Stream)
                .Select(stream => stream.OrderByDescending(slot => slot.Sequence)
                    .Chunk(((stream.Count() - 1) / QueriesMax) + 1).ToArray()),
        ];
        for (int rank = 0; streams.Where(stream => rank < stream.Length).Select(stream => stream[rank])
            .ToArray() is [_, ..] asked; rank++)
        {
            Cursor from = new(topic);
            Array.ForEach(asked, part => from.Set(part[0].Stream, new CursorPosition(part[0].Sequence)));
            Dictionary<Slot, DateTimeOffset?> found = (await client.GetStreamsAsync(topic, from, cancellationToken))
                .ToDictionary(stream => new Slot(stream.Stream, stream.Start), stream => stream.Oldest);
            foreach (Slot[] part in asked)
            {
                if (found.GetValueOrDefault(part[0]) is { } time)
                {
                    Array.ForEach(part, slot => times[slot] = new StoredTime(time, slot == part[0]));
                }
            }
        }

        return times;
    }
}
