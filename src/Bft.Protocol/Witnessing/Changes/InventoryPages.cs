using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E5: makes the pages of this witness's inventory from its present state.</summary>
/// <remarks>
/// The inventory needs no snapshot: an open batch leaves it only when the tip passes its slot, and each page begins with
/// the tip again.
/// </remarks>
internal sealed class InventoryPages(KnownStreams streams, Predicate<BatchRef> isNamed, int entriesMax)
{
    private static readonly Comparer<BatchRef> Order = Comparer<BatchRef>.Create(
        (left, right) => (left.Stream, left.Sequence, left.Digest).CompareTo((right.Stream, right.Sequence, right.Digest)));

    public InventoryPage From(InventoryCursor cursor, Run run, Epoch takenOver)
    {
        (List<BatchRef> tips, List<BatchRef> open) = ([], []);
        InventoryCursor? next = cursor.List == 0 ? ListStreams(cursor, tips, open) : null;
        if (next is not null)
        {
            return new InventoryPage(cursor, next, run, takenOver, tips, open, []);
        }

        // E13: the purges follow the streams, so they cover every stream that an earlier page has left out.
        int first = Math.Clamp(cursor.List, 1, int.MaxValue - entriesMax) - 1;
        Slot[] applied = [.. streams.Directory?.Tips ?? []];
        int prerequisites = streams.Purged.Count + applied.Length;
        int end = first + Math.Min(entriesMax, Prerequisites.CountMax);
        next = end < prerequisites ? cursor with { List = end + 1 } : null;
        return new InventoryPage(cursor, next, run, takenOver, tips, open, [])
        {
            Prerequisites = first >= prerequisites ? null : new Prerequisites(
                [.. streams.Purged.From(first).Take(end - first)],
                [.. applied.Take(end - streams.Purged.Count).Skip(first - streams.Purged.Count)]),
        };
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
