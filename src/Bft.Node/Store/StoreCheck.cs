using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>What a check has found in the data of a witness that is not running.</summary>
/// <param name="Files">What is wrong with each journal file that is damaged or missing, by its name.</param>
/// <param name="Unreadable">The number of records that cannot be read, by topic. A damaged file need not have any.</param>
internal sealed record StoreFindings(SortedDictionary<string, string> Files, SortedDictionary<Topic, long> Unreadable);

/// <summary>Reads all that a witness stores: one round of the scrub, and then each record where the index has it.</summary>
/// <remarks>The scrub alone would pass a sound file with other contents, such as one of the same name from another backup.</remarks>
internal static class StoreCheck
{
    /// <summary>The records of so many segments are read in one walk through the index, which the page cache can follow.</summary>
    private const int SegmentsPerWalk = 16;

    /// <exception cref="ObjectStoreException">The object store has failed, so the check is incomplete.</exception>
    public static StoreFindings Run(IDisk disk, WitnessJournal journal, BatchStore store, CancellationToken cancellationToken)
    {
        using StoreWaiting waiting = StoreWaiting.Allow();
        Dictionary<long, string> faults = journal.MissingSegments.ToDictionary(segment => segment, _ => BatchStore.MissingFile);
        using Scrub scrub = new(disk, journal.Journal, store);
        while (scrub.Next() is { Bytes: > 0 } step)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (scrub.StoreFailure is { } failure)
            {
                throw failure;
            }

            if (step.Fault is not null)
            {
                faults[step.Segment] = step.Fault;
            }
        }

        // An object's name is never used twice, so the scrub is enough for those without a fault.
        SortedDictionary<Topic, long> unreadable = [];
        foreach (long[] segments in disk.Segments().Union(faults.Keys).Chunk(SegmentsPerWalk).ToList())
        {
            cancellationToken.ThrowIfCancellationRequested();
            StoredParts.Check(store, segments, OnUnreadable);
        }

        // A publisher may hold a certificate of a batch that is above the tip here.
        foreach (StreamLog log in store.Streams)
        {
            foreach (JournalPosition body in log.Candidates().Select(candidate => candidate.Slot.Body(log.StatementLength)))
            {
                if (body.Length > 0 && !journal.Journal.Read(body, new byte[body.Length]).IsOk)
                {
                    OnUnreadable(log, body.Segment);
                }
            }
        }

        Dictionary<string, string> files = faults.ToDictionary(fault => SegmentName.Of(fault.Key), fault => fault.Value, StringComparer.Ordinal);
        return new StoreFindings(new(files, StringComparer.Ordinal), unreadable);

        void OnUnreadable(StreamLog log, long segment)
        {
            unreadable[log.Header.Topic] = unreadable.GetValueOrDefault(log.Header.Topic) + 1;
            faults.TryAdd(segment, "it does not hold the records that the index names.");
        }
    }
}
