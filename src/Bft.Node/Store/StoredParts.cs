using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Finds the damaged records of some segments by reading all that is stored in them.</summary>
internal static class StoredParts
{
    /// <summary>Each read notes its own damage in <see cref="BatchStore.Damages"/>.</summary>
    /// <param name="store">What is stored.</param>
    /// <param name="suspects">The segments.</param>
    /// <param name="onUnreadable">Is told the stream and the segment of each record that cannot be read.</param>
    /// <returns>For each of the segments that holds anything: the outcome of a read that failed, or else Ok.</returns>
    public static Dictionary<long, JournalReadStatus> Check(
        BatchStore store, IEnumerable<long> suspects, Action<StreamLog, long>? onUnreadable = null)
    {
        long[] segments = [.. suspects.Order()];
        Dictionary<long, JournalReadStatus> outcomes = [];
        bool isStoreDown = false;
        foreach (StreamLog log in store.Streams)
        {
            log.Walk(index =>
            {
                foreach ((long row, StoredSlot slot) in index.Slots.In(segments))
                {
                    Read(log, slot.Segment, new DamagedPart(log.Header.Id, index.SlotOf(row)));
                }

                foreach ((_, StoredCertificate certificate) in index.Certificates.In(segments))
                {
                    Read(log, certificate.Segment, new DamagedPart(log.Header.Id, new Sequence(certificate.Top), IsCertificate: true));
                }
            });
        }

        return outcomes;

        void Read(StreamLog log, long segment, DamagedPart part)
        {
            // Each read would wait for its own timeout while the store is down.
            JournalReadStatus outcome = isStoreDown ? JournalReadStatus.Unavailable : log.Check(part);
            isStoreDown = outcome == JournalReadStatus.Unavailable;
            if (outcome != JournalReadStatus.Ok)
            {
                onUnreadable?.Invoke(log, segment);
            }

            if (!outcomes.TryAdd(segment, outcome) && outcome != JournalReadStatus.Ok && outcomes[segment] != JournalReadStatus.Damaged)
            {
                outcomes[segment] = outcome;
            }
        }
    }
}
