using Bft.Storage;

namespace Bft.Node;

/// <summary>What the journal's owner tells the mover after each checkpoint.</summary>
/// <param name="Sealed">The segments that no start replays. Only these may leave the disk.</param>
/// <param name="Pinned">The records in them that must stay local, by segment. No later plan adds to them.</param>
/// <param name="Wanted">The segments that compaction wants to read, which must be local for that.</param>
internal sealed record TierPlan(
    IReadOnlySet<long> Sealed, IReadOnlyDictionary<long, List<JournalPosition>> Pinned, IReadOnlyCollection<long> Wanted)
{
    public static TierPlan None { get; } = new(new HashSet<long>(), new Dictionary<long, List<JournalPosition>>(), []);

    public long PinnedBytes(long segment) => Pinned.GetValueOrDefault(segment)?.Sum(record => (long)record.Length) ?? 0;

    /// <summary>Call it on the thread that owns the journal.</summary>
    public static TierPlan Of(Journal journal, BatchStore store, IReadOnlyCollection<long> wanted)
    {
        IReadOnlySet<long> archive = journal.ArchiveSet;
        Dictionary<long, List<JournalPosition>> pinned = []; // bound: two records a stream, and its window
        foreach (StreamLog log in store.Streams)
        {
            StreamIndex index = log.Index;
            if (index.Slots.Count > 0)
            {
                Pin(index.Slots[index.Slots.Count - 1].Statement(log.StatementLength));
            }

            if (index.Certificates.Count > 0)
            {
                Pin(index.Certificates[index.Certificates.Count - 1].Position);
            }

            foreach (Candidate candidate in log.Candidates())
            {
                Pin(candidate.Slot.Statement(log.StatementLength));
                Pin(candidate.Slot.Body(log.StatementLength));
            }
        }

        return new TierPlan(archive, pinned, [.. wanted.Where(archive.Contains)]);

        void Pin(JournalPosition record)
        {
#if PLANTED
            if (Crypto.Planted.Is("tiering-pins-nothing"))
            {
                return;
            }
#endif
            if (record.Length > 0 && archive.Contains(record.Segment))
            {
                if (!pinned.TryGetValue(record.Segment, out List<JournalPosition>? records))
                {
                    pinned.Add(record.Segment, records = []);
                }

                records.Add(record);
            }
        }
    }
}
