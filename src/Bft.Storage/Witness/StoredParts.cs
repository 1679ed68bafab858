using Bft.Protocol.Model;

namespace Bft.Storage;

/// <summary>Finds the damaged records of some segments by reading all that is stored in them.</summary>
internal static class StoredParts
{
    /// <summary>Each read notes its own damage in <see cref="BatchStore.Damages"/>.</summary>
    /// <returns>For each of the segments that holds anything: the outcome of a read that failed, or else Ok.</returns>
    public static Dictionary<long, JournalReadStatus> Check(BatchStore store, Predicate<long> isSuspect)
    {
        Dictionary<long, JournalReadStatus> outcomes = [];
        bool isStoreDown = false;
        foreach (StreamLog log in store.Streams)
        {
            StreamIndex index = log.Index;
            for (long row = 0; row < index.Slots.Count; row++)
            {
                Read(log, index.Slots[row].Segment, new DamagedPart(log.Header.Id, new Sequence(index.First.Value + (ulong)row)));
            }

            for (long row = 0; row < index.Certificates.Count; row++)
            {
                StoredCertificate certificate = index.Certificates[row];
                Read(log, certificate.Segment, new DamagedPart(log.Header.Id, new Sequence(certificate.Top), IsCertificate: true));
            }
        }

        return outcomes;

        void Read(StreamLog log, long segment, DamagedPart part)
        {
            if (isSuspect(segment))
            {
                // Each read would wait for its own timeout while the store is down.
                JournalReadStatus outcome = isStoreDown ? JournalReadStatus.Unavailable : log.Check(part);
                isStoreDown = outcome == JournalReadStatus.Unavailable;
                if (!outcomes.TryAdd(segment, outcome) && outcome != JournalReadStatus.Ok && outcomes[segment] != JournalReadStatus.Damaged)
                {
                    outcomes[segment] = outcome;
                }
            }
        }
    }
}
