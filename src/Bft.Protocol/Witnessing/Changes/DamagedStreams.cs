using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: finds the streams that cannot be copied, because more than f members of a committee have damaged records in them.</summary>
/// <remarks>That is outside the model for those streams alone, so the take-over sets them aside and finishes.</remarks>
internal sealed class DamagedStreams(KnownStreams streams, NodeLimits limits)
{
    /// <summary>Repairs, and peers with intact copies, get this many fetch timeouts after the last progress.</summary>
    private const int StalledTimeouts = 30;

    // bound: the streams in which a correct witness has damaged records
    private readonly Dictionary<StreamId, (Sequence Missing, long Since)> _stalls = [];

    /// <summary>Returns the entry by which an inventory says that its witness cannot give all of a stream up to this tip.</summary>
    public static BatchRef EntryFor(BatchRef tip) => tip with { Digest = default };

    public static bool IsEntry(BatchRef open) => open.Digest == default;

    /// <summary>Returns the tip up to which a stream must be set aside now, or null. A correct witness has named that slot or a higher one.</summary>
    public BatchRef? Examine(StreamId stream, InventoryReader[] readers, long tick)
    {
        if ((CredibleTip(stream, readers, streams.Committee.Previous!) ?? CredibleTip(stream, readers, streams.Committee)) is not { } tip)
        {
            return null;
        }

        Sequence missing = streams.Find(stream)?.Witness.FirstMissing ?? Sequence.Zero;
        if (!_stalls.TryGetValue(stream, out (Sequence Missing, long Since) stall) || stall.Missing != missing)
        {
            _stalls[stream] = stall = (missing, tick);
        }

        return tick - stall.Since > StalledTimeouts * limits.FetchTimeoutTicks ? tip : null;
    }

    private static BatchRef? CredibleTip(StreamId stream, InventoryReader[] readers, Committee committee) => readers
        .Where(reader => committee.Set.Contains(reader.Peer))
        .Select(reader => reader.EntriesOf(stream).FirstOrDefault(entries => entries is { IsDamaged: true })?.Tip)
        .Where(tip => tip is not null)
        .OrderByDescending(tip => tip!.Value.Sequence)
        .ElementAtOrDefault(committee.Size.FaultyMax);
}
