namespace Bft.Bench.Planning;

/// <summary>What one witness needs with object storage, in a month in which its history has its full size.</summary>
/// <param name="Tiering">The witness's settings.</param>
/// <param name="Witnesses">The number of witnesses. Each stores a full copy, and they share the reading back.</param>
/// <param name="BytesPerSecond">How fast the journal grows.</param>
/// <param name="BatchesPerSecond">How many batches the witness stores.</param>
/// <param name="KeptBytes">The size of the journal once retention deletes as much as arrives.</param>
public sealed record StoragePlan(
    Tiering Tiering, int Witnesses, double BytesPerSecond, double BatchesPerSecond, double KeptBytes)
{
    /// <summary>The smallest local size that a witness accepts.</summary>
    public const long LocalBytesMin = 64L << 20;

    private const long SegmentBytesMax = 64L << 20;
    private const int LocalSegmentsMin = 8;
    private const long RangeBytes = 1L << 20;
    private const double ObjectsPerList = 1000;
    private const double SecondsBetweenListings = 3600;
    private const double IndexBytesPerBatch = 20;
    private const double IndexBytesPerCertificate = 32;
    private const int IndexCopiesOnDisk = 2;
    private const double PageCacheBytes = 32 << 20;

    /// <summary>Two pages hold 512 batches, and take about 320 bytes while they are not in the cache.</summary>
    private const double IndexBytesPerByteOfMemory = 512 * (IndexBytesPerBatch + IndexBytesPerCertificate) / 320;

    /// <summary>The size of a segment, and so of an object.</summary>
    public double SegmentBytes => Math.Min(SegmentBytesMax, Tiering.LocalBytes / LocalSegmentsMin);

    /// <summary>A segment is uploaded as soon as it is sealed, so the store also holds those that are local.</summary>
    public double Objects => Math.Ceiling(KeptBytes / SegmentBytes);

    /// <summary>The bytes that the scrub reads in a month.</summary>
    public double ScrubBytes => Tiering.IsScrubbed ? KeptBytes : 0;

    /// <summary>The rate at which the scrub must read to finish in a month.</summary>
    public double ScrubBytesPerSecond => ScrubBytes / Plan.PerMonth(1);

    /// <summary>One copy of the index of the kept batches.</summary>
    public double IndexBytes => IndexBytesPerSecond * KeptBytes / BytesPerSecond;

    /// <summary>The cache of the index's pages, and what names each page.</summary>
    public double IndexMemoryBytes => Math.Min(IndexBytes, PageCacheBytes) + (IndexBytes / IndexBytesPerByteOfMemory);

    /// <summary>The index grows by this much for as long as the witness keeps the headers of old batches.</summary>
    public double IndexBytesPerMonth => Plan.PerMonth(IndexBytesPerSecond);

    /// <summary>The newest segments and the index.</summary>
    public double DiskBytes => Math.Min(Tiering.LocalBytes, KeptBytes) + (IndexCopiesOnDisk * IndexBytes);

    /// <summary>The same with the segments that arrive during an outage. Retention still deletes old ones.</summary>
    public double OutageDiskBytes =>
        Math.Min(Tiering.LocalBytes + (BytesPerSecond * Tiering.Outage.TotalSeconds), KeptBytes)
        + (IndexCopiesOnDisk * IndexBytes);

    public StorageUse PerWitness
    {
        get
        {
            double segments = Plan.PerMonth(BytesPerSecond) / SegmentBytes;
            double listings = Plan.PerMonth(1) / SecondsBetweenListings;
            double readBack = (double)Tiering.ReadBackBytes / Witnesses;

            // A range ends with its object, so the last one of each object may be short.
            double ranges = (ScrubBytes + readBack) / SegmentBytes * Math.Ceiling(SegmentBytes / RangeBytes);
            return new StorageUse(
                StoredBytes: KeptBytes,
                Puts: segments,
                Lists: listings * Math.Ceiling(Objects / ObjectsPerList),
                Gets: ranges + listings, // Each listing also reads the owner object.
                Heads: 2 * segments, // One after the upload, and one before the local copy is deleted.
                Deletes: segments,
                ReadBytes: ScrubBytes + readBack);
        }
    }

    public StorageUse PerCluster => PerWitness.Times(Witnesses);

    /// <summary>One certificate can cover several batches, so one for each batch is the upper bound.</summary>
    private double IndexBytesPerSecond => BatchesPerSecond * (IndexBytesPerBatch + IndexBytesPerCertificate);

    /// <exception cref="ArgumentException">The plan has no retention, so its history grows without end.</exception>
    public static StoragePlan Of(Plan plan, Tiering tiering)
    {
        ArgumentNullException.ThrowIfNull(plan);
        double kept = plan.KeptBytes ?? throw new ArgumentException("The plan has no retention.", nameof(plan));
        return new StoragePlan(tiering, plan.Deployment.Witnesses.Count, plan.WitnessGrowth, plan.BatchesPerSecond, kept);
    }
}
