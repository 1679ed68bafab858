using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E5: makes the pages of this witness's inventory from its present state.</summary>
/// <remarks>
/// The inventory needs no snapshot: an open batch leaves it only when the tip passes its slot, and each page begins with
/// the tip again. Only release 0.2.0 reads the list of incarnations at the end.
/// </remarks>
internal sealed class InventoryPages(KnownStreams streams, Incarnations incarnations, Predicate<BatchRef> isNamed, int entriesMax)
{
    private static readonly Comparer<BatchRef> Order = Comparer<BatchRef>.Create(
        (left, right) => (left.Stream, left.Sequence, left.Digest).CompareTo((right.Stream, right.Sequence, right.Digest)));

    public InventoryPage From(InventoryCursor cursor, Run run, Epoch takenOver, ClusterId cluster)
    {
        (List<BatchRef> tips, List<BatchRef> open) = ([], []);
        InventoryCursor? next = cursor.List == 0 ? ListStreams(cursor, tips, open) : null;
        List<StreamHeader> retired = [];
        if (next is null)
        {
            int first = Math.Max(cursor.List, 1) - 1;
            retired.AddRange(incarnations.HighestForgotten(cluster, first, entriesMax));
            next = incarnations.ListCount - first > entriesMax ? cursor with { List = first + entriesMax + 1 } : null;
        }

        return new InventoryPage(cursor, next, run, takenOver, tips, open, retired);
    }

    /// <returns>Where the next page begins, or null if all streams are listed.</returns>
    private InventoryCursor? ListStreams(InventoryCursor cursor, List<BatchRef> tips, List<BatchRef> open)
    {
        foreach (KnownStream stream in streams.From(cursor.After.Stream))
        {
            if (tips.Count == entriesMax)
            {
                return cursor with { After = new BatchRef(stream.Id, default, default) };
            }

            IEnumerable<BatchRef> batches = stream.Witness.OpenBatches.Where(batch => isNamed(batch));
            if ((stream.Witness.SetAside ?? stream.Witness.RecordedTip) is { } tip)
            {
                tips.Add(tip);
                bool isDamaged = stream.Witness.SetAside is not null || streams.IsDamaged?.Invoke(stream.Id) == true;
                batches = isDamaged ? batches.Append(DamagedStreams.EntryFor(tip)) : batches;
            }

            foreach (BatchRef batch in batches.Where(batch => Order.Compare(batch, cursor.After) >= 0).Order(Order))
            {
                if (open.Count == entriesMax)
                {
                    return cursor with { After = batch };
                }

                open.Add(batch);
            }
        }

        return null;
    }
}
