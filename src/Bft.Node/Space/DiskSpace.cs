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
/// have accepted meanwhile, and the rest is for the batches and the compaction that free space again.
/// The core's thread ticks it and reports what is written. Any thread may ask.
/// </remarks>
internal sealed class DiskSpace
{
    private const int ReserveUnits = 7;
    private const int DeadLetterUnits = 5;
    private const int SharedUnits = 4;
    private const int BallastUnits = 2;
    private const int MeasureTicks = 10;

    /// <summary>A lone batch and its certificate each take a block of the journal.</summary>
    private const int OverheadBytes = 2 * BlockHeader.Alignment;

    private readonly Func<DiskSize> _measure;
    private readonly Func<ClusterFile> _cluster;
    private readonly ILogger _log;
    private readonly Lock _lock = new();
    private readonly Dictionary<(string? Organisation, bool IsAdmin), long> _taken = []; // bound: twice the organisations
    private long _free;
    private long _unit;
    private long _ticks;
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
    public bool Admits(StreamHeader stream)
    {
        if (!IsFull)
        {
            return true;
        }

        return UnitsLeftBy(stream.Topic) is { } units
            ? Free > units * Unit
            : HasRoomFor(stream) && (Free > SharedUnits * Unit || IsWithinPart(stream));
    }

    /// <summary>Tells whether a batch is stored that is admitted already, or that the peers have accepted. It gets one more unit.</summary>
    public bool HasRoomFor(StreamHeader stream, bool isForTakeOver = false) => !IsFull || IsDirectory(stream.Topic)
        || Free > (!isForTakeOver && UnitsLeftBy(stream.Topic) is { } units ? units - 1 : BallastUnits) * Unit;

    public void OnRecorded(StreamHeader stream, int bodyBytes)
    {
        if (Interlocked.Add(ref _free, -bodyBytes) <= SharedUnits * Unit && UnitsLeftBy(stream.Topic) is null)
        {
            lock (_lock)
            {
                _taken[PartyOf(stream)] = _taken.GetValueOrDefault(PartyOf(stream)) + bodyBytes + OverheadBytes;
            }
        }
    }

    public void OnTick(WitnessJournal journal)
    {
        if (_ticks++ % MeasureTicks == 0)
        {
            Measure(journal.Journal.UnwrittenBytes, journal.Journal.CheckpointBytes);
            journal.ScarceBytes = RoomBytes <= Unit ? Math.Max(0, Free) : null;
            Report();
        }
    }

    private bool IsDirectory(Topic topic) => topic == ClusterDirectory.Topic && _cluster().Directory.IsUsed;

    /// <summary>Returns the free space at which a topic's publishers stop, or null for the small records that free space.</summary>
    private int? UnitsLeftBy(Topic topic) => BuiltInTopics.Split(topic.Name) switch
    {
        (BuiltInTopics.Progress or BuiltInTopics.Gateway, _) => null,
        (BuiltInTopics.Parked, _) => SharedUnits,
        (BuiltInTopics.Dead or BuiltInTopics.GatewayStatus, _) => DeadLetterUnits,
        _ => IsDirectory(topic) ? null : ReserveUnits,
    };

    private (string?, bool) PartyOf(StreamHeader stream) =>
        (_cluster().Directory.OrganisationOf(stream.Publisher), IsDirectory(stream.Topic));

    /// <summary>One organisation must not use up what another needs for a purge or for its progress.</summary>
    private bool IsWithinPart(StreamHeader stream)
    {
        lock (_lock)
        {
            return _taken.GetValueOrDefault(PartyOf(stream)) < Unit / (_cluster().Directory.Organisations.Count + 1);
        }
    }

    private void Measure(long unwrittenBytes, long checkpointBytes)
    {
        DiskSize size = _measure();
        TotalBytes = size.TotalBytes;
        Volatile.Write(ref _unit, size.SegmentBytes + (2 * checkpointBytes));
        Volatile.Write(ref _free, size.FreeBytes - unwrittenBytes);
        if (Free > SharedUnits * Unit)
        {
            lock (_lock)
            {
                _taken.Clear();
            }
        }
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

        double shares = _cluster().Directory.Organisations.Sum(one => (double)(one.RetainBytes ?? 0));
        long usable = Math.Max(0, TotalBytes - (ReserveUnits * Unit));
        bool areTooLarge = !IsTiered && shares > usable;
        if (areTooLarge && !_wereSharesTooLarge)
        {
            _log.SharesExceedDisk(long.CreateSaturating(shares) >> 20, usable >> 20);
        }

        _wereSharesTooLarge = areTooLarge;
    }
}
