using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Where a stream's stored slots and certificates lie, from the first slot that is kept at all. Grows at its end; anything else makes a new one.</summary>
internal sealed class StreamIndex(Sequence first, IndexRows<StoredSlot> slots, IndexRows<StoredCertificate> certificates)
{
    /// <summary>About what a page takes of the memory without its rows.</summary>
    private const int PageBytes = 160;

    public StreamIndex(Sequence first)
        : this(first, new(), new())
    {
    }

    public Sequence First => first;

    /// <summary>B4: the slots from <see cref="First"/> on that have no row. Each hole has the certificate of its last slot.</summary>
    public Holes Holes { get; init; } = Holes.None;

    public IndexRows<StoredSlot> Slots => slots;

    public IndexRows<StoredCertificate> Certificates => certificates;

    /// <summary>Most streams have none.</summary>
    public IEnumerable<IndexPage> Pages => PageCount == 0
        ? []
        : slots.Pages.Select(IndexPage (placed) => placed.Page).Concat(certificates.Pages.Select(placed => placed.Page));

    /// <summary>One above the last slot.</summary>
    public Sequence End => SlotOf(slots.Count);

    /// <summary>About what the index takes of the memory, without the cache of pages.</summary>
    public long MemoryBytes => ((long)PageCount * PageBytes)
        + ((slots.Count - slots.TailStart) * StoredSlot.Bytes)
        + ((certificates.Count - certificates.TailStart) * StoredCertificate.Bytes);

    private int PageCount => slots.Pages.Count + certificates.Pages.Count;

    /// <param name="sequence">A slot that the index <see cref="Has"/>.</param>
    public StoredSlot this[Sequence sequence] => slots[RowOf(sequence)];

    public Sequence SlotOf(long row) => Holes.SlotNumbered(first.Value + (ulong)row);

    public bool Has(Sequence sequence) => sequence >= first && sequence < End && Holes.Pass(sequence) == sequence;

    /// <summary>The lowest certificate at or above a slot, as a number: it covers all down to the one before it.</summary>
    public long CertificateFor(Sequence sequence)
    {
        long high = certificates.Count - 1;
        if (high <= 0 || sequence < first)
        {
            return 0;
        }

        // Each certificate covers at least one slot, so the search stays near either end and reads few pages.
        ulong top = certificates[high].Top;
        long low = high - (long)Math.Min((ulong)high, top - Math.Min(top, sequence.Value));
        high = Math.Max(low, Math.Min(high - 1, RowOf(sequence) + Holes.Count) + 1);
        while (low < high)
        {
            long middle = (low + high) / 2;
            if (certificates[middle].Top < sequence.Value)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    /// <summary>Adds up the bodies from one slot to below another, as far as the index has them.</summary>
    public long BodyBytes(Sequence from, Sequence end) =>
        slots.Lengths(Math.Max(0, RowOf(from)), Math.Min(slots.Count, RowOf(end)));

    /// <summary>Returns the pages with what is kept of each, if bodies are kept from this floor on.</summary>
    public IEnumerable<(IndexPage Page, KeptRows Kept)> KeptPages(Sequence floor, int statementLength) => PageCount == 0
        ? []
        : KeptPages(slots, RowOf(floor), statementLength).Concat(KeptPages(certificates, 0, 0));

    /// <summary>Adds the rows that are in no page to the use of their segments.</summary>
    public void CountUnpaged(Sequence floor, int statementLength, SegmentTally tally)
    {
        for (long row = slots.TailStart; row < slots.Count; row++)
        {
            tally.Add(slots[row].Segment, statementLength + (row >= RowOf(floor) ? (long)slots[row].BodyLength : 0), 1);
        }

        for (long row = certificates.TailStart; row < certificates.Count; row++)
        {
            tally.Add(certificates[row].Segment, certificates[row].Length, 1);
        }
    }

    /// <summary>The same from another first slot on. The certificate right below that slot stays: it proves that there was one.</summary>
    public StreamIndex From(Sequence sequence)
    {
        long deleted = CertificateFor(sequence.Preceding);
        return new(sequence, slots.Without(RowOf(sequence)), certificates.Without(deleted)) { Holes = Holes.From(sequence) };
    }

    /// <summary>The same with a hole from its end up to a certificate's batch.</summary>
    public StreamIndex WithHole(StoredCertificate certificate) =>
        new(first, slots, certificates.Spliced(certificates.Count, 0, certificate))
        {
            Holes = Holes.With(End, new Sequence(certificate.Top).Following),
        };

    /// <summary>The same slots and certificates in other rows.</summary>
    public StreamIndex With(IndexRows<StoredSlot> otherSlots, IndexRows<StoredCertificate> otherCertificates) =>
        new(first, otherSlots, otherCertificates) { Holes = Holes };

    /// <summary>The same with another place for one slot.</summary>
    public StreamIndex With(Sequence sequence, StoredSlot slot) => With(slots.Spliced(RowOf(sequence), 1, slot), certificates);

    /// <summary>The same with a certificate that covers from a slot on, in place of those that end where it does or before.</summary>
    public StreamIndex Recertified(Sequence from, ulong top, JournalPosition position)
    {
        long at = CertificateFor(from);
        long end = at;
        while (end < certificates.Count && certificates[end].Top <= top)
        {
            end++;
        }

        // As old as what it stands for, or the next one (S2).
        long storedAt = certificates[Math.Min(Math.Max(at, end - 1), certificates.Count - 1)].StoredAt;
        return With(slots, certificates.Spliced(at, end - at, new StoredCertificate(top, storedAt, position)));
    }

    /// <inheritdoc cref="IndexRows{T}.Paged"/>
    public StreamIndex Paged(int pageRows)
    {
        IndexRows<StoredSlot> pagedSlots = slots.Paged(pageRows);
        IndexRows<StoredCertificate> pagedCertificates = certificates.Paged(pageRows);
        return pagedSlots == slots && pagedCertificates == certificates ? this : With(pagedSlots, pagedCertificates);
    }

    private static IEnumerable<(IndexPage Page, KeptRows Kept)> KeptPages<T>(IndexRows<T> rows, long firstWhole, int fixedBytes)
        where T : struct, IIndexRow<T>
    {
        foreach ((long start, IndexPage page) in rows.Pages)
        {
            yield return (page, new KeptRows((int)Math.Max(0, -start), (int)Math.Clamp(firstWhole - start, 0, page.Rows), fixedBytes));
        }
    }

    private long RowOf(Sequence sequence) => (long)(sequence.Value - Holes.CountBelow(sequence)) - (long)first.Value;
}
