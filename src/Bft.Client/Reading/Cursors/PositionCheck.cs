using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>R10: finds the positions that n − f witnesses have not reached, although f + 1 had (R5).</summary>
internal sealed class PositionCheck(CommitteeSize size)
{
    private readonly Dictionary<WitnessIndex, Slot[]> _asked = []; // until the witness's list is complete; bound: the streams
    private readonly Dictionary<WitnessIndex, Slot[]> _lacking = []; // the same bound
    private readonly HashSet<StreamId> _reported = []; // the same bound
    private readonly Dictionary<StreamId, WitnessSet> _openAt = []; // the same bound

    /// <summary>Compares a position with an end that was found after it. A purge explains the streams that are gone (X6).</summary>
    public static Slot[] Beyond(Cursor position, Cursor end, IReadOnlyList<UnconfirmedTip> unconfirmed, bool isPurged) =>
    [
        .. PassedBy(position).Where(last => end.Positions.TryGetValue(last.Stream, out CursorPosition at) ? at.Next <= last.Sequence : !isPurged)
            .Where(last => !unconfirmed.Any(tip => tip.Stream == last.Stream && tip.Last >= last.Sequence)),
    ];

    /// <summary>After a restore, a missing stream is more likely lost than left over from a purge that the reader has seen.</summary>
    public static bool IsPurged(ulong purgedUpTo, ulong seenPurge, bool isAfterRestore) => purgedUpTo > (isAfterRestore ? seenPurge : 0);

    /// <summary>A list counts only for what was read before it was asked for.</summary>
    public void OnAsked(WitnessIndex witness, Cursor position)
    {
        _asked[witness] = [.. PassedBy(position)];
        foreach (Slot passed in _asked[witness])
        {
            _openAt.TryAdd(passed.Stream, WitnessSet.Empty);
        }
    }

    /// <summary>A witness lists a stream. It is open if its certificate is from after the last declared restore (B2).</summary>
    public void OnTip(WitnessIndex witness, StreamId stream, bool isOpen)
    {
        if (isOpen && _openAt.TryGetValue(stream, out WitnessSet witnesses))
        {
            _openAt[stream] = witnesses.With(witness);
        }
    }

    /// <summary>Whether a correct witness has said that no declared restore has closed the stream.</summary>
    public bool IsOpen(StreamId stream) => _openAt.TryGetValue(stream, out WitnessSet witnesses) && witnesses.Count >= size.OneCorrect;

    /// <summary>Takes a complete list, and returns the batches that have not been reported yet.</summary>
    public Slot[] OnListed(WitnessIndex witness, Func<StreamId, Sequence?> tipOf, bool isPurged)
    {
        if (!_asked.Remove(witness, out Slot[]? passed))
        {
            return [];
        }

        _lacking[witness] = Array.FindAll(passed, last => tipOf(last.Stream) is { } tip ? tip < last.Sequence : !isPurged);
        return [.. _lacking.Values.SelectMany(batches => batches).CountBy(batch => batch)
            .Where(votes => votes.Value >= size.Responsive && _reported.Add(votes.Key.Stream)).Select(votes => votes.Key)];
    }

    private static IEnumerable<Slot> PassedBy(Cursor position) => position.Positions
        .Where(one => !one.Value.Next.IsFirst || one.Value.MessagesTaken > 0)
        .Select(one => new Slot(one.Key, one.Value.MessagesTaken > 0 ? one.Value.Next : one.Value.Next.Preceding));
}
