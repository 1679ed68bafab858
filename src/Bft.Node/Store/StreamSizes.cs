using Bft.Storage;

namespace Bft.Node;

/// <summary>Estimates how much of the disk a stream takes.</summary>
internal static class StreamSizes
{
    private const int UsualCertificateBytes = 512;

    extension(StreamLog log)
    {
        /// <summary>About how much of the journal the stream keeps from being deleted. For the thread that owns the journal.</summary>
        public long JournalBytes => log.BatchBytes + (log.Index.Certificates.Count * BlockHeader.Alignment)
            + log.Candidates().Sum(candidate => (long)candidate.Slot.BodyLength + BlockHeader.Alignment);

        /// <summary>About what the batches up to the tip take once they are compacted. Any thread may read it.</summary>
        public long StoredBytes => log.BatchBytes + (log.Index.Certificates.Count * UsualCertificateBytes);

        private long BatchBytes => log.BodyBytes + (log.Index.Slots.Count * 2 * log.StatementLength);

        /// <summary>Returns about what a compaction would leave of the stream's part of the journal.</summary>
        public long CompactedBytes()
        {
            IndexRows<StoredCertificate> certificates = log.Index.Certificates;
            return log.JournalBytes - (certificates.Count * BlockHeader.Alignment) + certificates.Lengths(0, certificates.Count);
        }
    }
}
