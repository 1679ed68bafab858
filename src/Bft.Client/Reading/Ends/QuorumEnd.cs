using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>R11: decides whether an end includes every batch that n − f witnesses stored when the search began.</summary>
internal static class QuorumEnd
{
    /// <param name="size">The committee's size.</param>
    /// <param name="firstLists">Each witness's first complete list of tips, or null if it has given none.</param>
    /// <param name="end">What f + 1 witnesses have reached by now.</param>
    public static bool IsCovered(CommitteeSize size, IEnumerable<Slot[]?> firstLists, Cursor end) =>
#if PLANTED
        (Crypto.Planted.Is("gateway-end-ignores-single-tips") && firstLists.OfType<Slot[]>().Count() >= size.Responsive) ||
#endif
        firstLists.OfType<Slot[]>().Count(list => list.All(tip => tip.Sequence < end.PositionOf(tip.Stream).Next)) >= size.Responsive;
}
