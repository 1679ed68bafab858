using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Ordering;

/// <summary>O16: decides what a witness keeps of an ordered topic that has consumers.</summary>
internal static class OrderHolds
{
    /// <summary>Returns the slot below which a stream has positions, by the word of at least one correct orderer.</summary>
    public static Sequence PlacedEnd(Charter charter, IReadOnlyDictionary<PublicKey, Sequence> reports) =>
        charter.Orderers.Select(key => reports.GetValueOrDefault(key)).OrderDescending().ElementAt(charter.OneCorrect - 1);

    /// <summary>Returns a run because of which a record is needed, or null if there is none.</summary>
    /// <remarks>
    /// Each cut but the last is the final cut of some record, so only a stream's last record is needed for its commit. The
    /// records that an orderer repeats in a stall therefore cannot fill its part for good.
    /// </remarks>
    /// <param name="record">It need not be verified, because a false one keeps only its sender's stream.</param>
    /// <param name="isLast">Whether it is in the last batch of its stream.</param>
    /// <param name="isNeeded">Tells whether a consumer needs a slot of a run.</param>
    public static SlotRun? NeededRun(OrderRecord record, bool isLast, Func<SlotRun, bool> isNeeded)
    {
        IEnumerable<SlotRun> final = record.Final?.Cut.Runs ?? [];
        IEnumerable<SlotRun> committed = isLast ? record.Commit?.Cut.Runs ?? [] : [];
        return final.Concat(committed).Where(isNeeded).Cast<SlotRun?>().FirstOrDefault();
    }
}
