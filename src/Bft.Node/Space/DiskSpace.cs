using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

internal readonly record struct DiskSize(long FreeBytes, long TotalBytes)
{
    /// <summary>Space is freed in whole segments, so a small disk needs small ones.</summary>
    public long SegmentBytes => Math.Clamp(TotalBytes / 40, 4L << 20, 64L << 20);

    /// <summary>Batches that came out of order are written all at once, so they must fit into a unit of the reserve too.</summary>
    public NodeOptions Fit(NodeOptions options) => options with
    {
        Edge = options.Edge with { JournalSegmentBytes = Math.Min(options.Edge.JournalSegmentBytes, SegmentBytes) },
        Limits = options.Limits with { HeldBytesMax = Math.Min(options.Limits.HeldBytesMax, SegmentBytes) },
    };
}

/// <summary>S5: decides which batches a witness still takes as its disk fills.</summary>
/// <remarks>
/// The last seven units of the disk are the reserve. Publishers stop where it begins. The next unit takes what the peers
/// have accepted meanwhile, and the rest is for the batches and the compaction that free space again. From five units
/// on, the organisations have equal parts for such batches.
/// The core's thread ticks it and reports what is written. Any thread may ask.
/// </remarks>
internal sealed class DiskSpace
{
    private const int ReserveUnits = 7;
    private const int DividedUnits = 5;
    private const int BallastUnits = 2;
    private const int MeasureTicks = 10;
    private const int CountTicks = 50;
    private const int StreamsPerTick = 256;

    /// <summary>A lone batch and its certificate each take a block of the journal.</summary>
    private const int OverheadBytes = 2 * BlockHeader.Alignment;

    private readonly Func<DiskSize> _measure;
    private readonly Func<ClusterFile> _cluster;
    private readonly ILogger _log;
    private volatile ReserveUse? _use; // null while there is too much room to divide it
    private long _free;
    private long _unit;
    private long _ticks;
    private long _countAt;
    private bool _wasFull;
    private bool _wereSharesTooLarge;

    public DiskSpace(Func<DiskSize> measure, Func<ClusterFile> cluster, ILogger log)
    {
        _measure = measure;
        _cluster = cluster;
        _log = log;
        Measure(unwrittenBytes: 0, checkpointBytes: 0);
    }

    /// <summary>Whether an object store takes what exceeds the disk.</summary>
    public bool IsTiered { get; init; }

    public long TotalBytes { get; private set; }

    /// <summary>What publishers can still fill. It is negative inside the reserve.</summary>
    public long RoomBytes => Free - (ReserveUnits * Unit);

    public bool IsFull => RoomBytes <= 0;

    public long BallastBytes => BallastUnits * Unit;

    /// <summary>What the status says; empty if all is well.</summary>
    public string Warning =>
        IsFull ? "The disk is full, so the witness takes no new messages. Purge a topic, set a retention, or enlarge the disk"
        : RoomBytes < Math.Min(TotalBytes / 5, 1L << 30) ? $"The disk has room for only {RoomBytes >> 20} MiB of new messages"
        : "";

    private long Free => Volatile.Read(ref _free);

    private long Unit => Volatile.Read(ref _unit);

    /// <summary>Tells whether a publisher's batch is taken.</summary>
    public bool Admits(StreamHeader stream) => !IsFull || (MayUseReserve(stream.Topic) && IsWithinPart(stream));

    /// <summary>Tells whether a batch is stored that is admitted already, or that the peers have accepted.</summary>
    public bool HasRoomFor(StreamHeader stream, bool isForTakeOver = false) =>
        Free > (isForTakeOver ? BallastUnits : ReserveUnits - 1) * Unit || IsDirectory(stream.Topic) || Admits(stream);

    public void OnRecorded(StreamHeader stream, int bodyBytes)
    {
        Interlocked.Add(ref _free, -bodyBytes);
        if (UseIfDivided() is { } use && MayUseReserve(stream.Topic))
        {
            use.OnWritten(UserOf(stream), bodyBytes + OverheadBytes);
        }
    }

    public void OnTick(WitnessJournal journal, BatchStore store)
    {
        if (_ticks++ % MeasureTicks == 0)
        {
            Measure(journal.Journal.UnwrittenBytes, journal.Journal.CheckpointBytes);
            journal.ScarceBytes = RoomBytes <= Unit ? Math.Max(0, Free) : null;
            Report();
        }

        if (UseIfDivided() is { } use && _ticks >= _countAt)
        {
            _countAt = _ticks + CountTicks + (store.Streams.Count() / StreamsPerTick);
            use.OnMeasured(store.Streams.Where(log => MayUseReserve(log.Header.Topic))
                .AggregateBy(log => UserOf(log.Header), 0L, (bytes, log) => bytes + log.CompactedBytes()).ToDictionary());
        }
    }

    private bool IsDirectory(Topic topic) => topic == ClusterDirectory.Topic && _cluster().Directory.IsUsed;

    private bool MayUseReserve(Topic topic) =>
        BuiltInTopics.IsOfConsumer(topic.Name) || BuiltInTopics.OrderedBy(topic.Name) is not null || IsDirectory(topic);

    private ReserveUser UserOf(StreamHeader stream) => new(_cluster().Rules.SenderOf(stream), IsDirectory(stream.Topic));

    /// <summary>One organisation must not use up what another needs for a purge or for its progress.</summary>
    private bool IsWithinPart(StreamHeader stream)
    {
        if (_use is not { } use)
        {
            return true;
        }

        int organisations = Math.Max(1, _cluster().Directory.Organisations.Count);
        long taken = use.BytesOf(UserOf(stream));
        if (IsDirectory(stream.Topic))
        {
            return taken < Unit / 2 / organisations;
        }

        // Dead letters must leave room for the copies that free space, and both for the progress.
        int thirds = BuiltInTopics.Split(stream.Topic.Name) switch
        {
            (BuiltInTopics.Progress or BuiltInTopics.Gateway, _) => 3,
            (BuiltInTopics.Parked, _) => 2,
            _ => 1,
        };
        long left = Free - (BallastUnits * Unit);
        return left > 0 && taken < (left + use.TotalBytes) / organisations * thirds / 3;
    }

    private void Measure(long unwrittenBytes, long checkpointBytes)
    {
        DiskSize size = _measure();
        TotalBytes = size.TotalBytes;
        Volatile.Write(ref _unit, size.SegmentBytes + (2 * checkpointBytes));
        Volatile.Write(ref _free, size.FreeBytes - unwrittenBytes);
    }

    /// <summary>Begins to count when the free space has fallen far enough, and forgets the count when it has risen again.</summary>
    private ReserveUse? UseIfDivided()
    {
        if (Free > DividedUnits * Unit)
        {
            _use = null;
        }
        else if (_use is null)
        {
            _use = new ReserveUse();
            _countAt = 0;
        }

        return _use;
    }

    private void Report()
    {
        // A disk that is emptied as fast as it fills crosses the limit all the time, which must not flood the log.
        if (IsFull && !_wasFull)
        {
            _wasFull = true;
            _log.DiskFull(Math.Max(0, Free) >> 20, (ReserveUnits * Unit) >> 20);
        }
        else if (_wasFull && RoomBytes > 2 * Unit)
        {
            _wasFull = false;
            _log.DiskHasRoom(RoomBytes >> 20);
        }

        long shares = ShareSizes.Total(_cluster().Directory.Ownership);
        long usable = Math.Max(0, TotalBytes - (ReserveUnits * Unit));
        bool areTooLarge = !IsTiered && shares > usable;
        if (areTooLarge && !_wereSharesTooLarge)
        {
            _log.SharesExceedDisk(shares >> 20, usable >> 20);
        }

        _wereSharesTooLarge = areTooLarge;
    }
}
