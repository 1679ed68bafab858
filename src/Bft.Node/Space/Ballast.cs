using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>A file that keeps some space from other programs, and shrinks when the witness needs that. Thread-safe.</summary>
internal sealed class Ballast(FileDisk disk, ILogger log, TimeProvider time, CancellationToken stopping)
{
    private const string Name = "ballast";
    private const string FormerName = "tiering.reserve";
    private const long StepBytes = 256 << 10;
    private const long BytesMin = 2 << 20;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly CauseLog _waits = new(_ => log.WaitingForRoom(), time);
    private long _bytes;
    private bool _cannotReserve;

    /// <summary>Whether a write waits for room once the ballast is used up. A start fails instead.</summary>
    public bool MayWait { get; set; }

    /// <summary>Returns the disk's figures, with the ballast as a part of the free space.</summary>
    public DiskSize Measure()
    {
        lock (_lock)
        {
            return new DiskSize(FreeBytes() + _bytes, StatusReport.Measured(() => new DriveInfo(disk.Directory).TotalSize));
        }
    }

    /// <summary>Makes the file anew, because its length does not show how much an earlier run has left of it.</summary>
    public void Start(long bytesMax)
    {
        lock (_lock)
        {
            Remove(FormerName);
            Resize(WantedOf(bytesMax, commitBytes: 0));
        }
    }

    public void Refill(long bytesMax, long commitBytes)
    {
        lock (_lock)
        {
            if (!_cannotReserve && _bytes < bytesMax && FreeBytes() > bytesMax && WantedOf(bytesMax, commitBytes) is var wanted && _bytes < wanted * 3 / 4)
            {
                Resize(wanted);
            }
        }
    }

    public bool TryShrink(long bytes)
    {
        lock (_lock)
        {
            bool hasSome = _bytes > 0;
            if (hasSome)
            {
                Resize(_bytes - bytes - StepBytes);
            }

            return hasSome;
        }
    }

    public bool TryShrinkOrWait(long bytes)
    {
        if (TryShrink(bytes))
        {
            return true;
        }

        if (!MayWait)
        {
            return false;
        }

        _waits.Report("");
        return !stopping.WaitHandle.WaitOne(RetryDelay);
    }

    private long FreeBytes() => StatusReport.FreeBytesIn(disk.Directory);

    /// <summary>A start copies the last commit, and a compaction makes do with any room, so a small journal needs little.</summary>
    private long WantedOf(long bytesMax, long commitBytes) =>
        Math.Min(bytesMax, BytesMin + (2 * commitBytes) + (StatusReport.BytesIn(disk.Directory) / 16));

    private void Resize(long bytes)
    {
        try
        {
            _bytes = 0;
            Remove(Name);
            bytes = Math.Max(0, Math.Min(bytes, FreeBytes() - StepBytes));
            disk.Create(Name, bytes).Dispose();

            // Some file systems, such as ext3 and ZFS, reserve nothing.
            _cannotReserve = disk.AllocatedBytesOf(Name) < bytes / 2;
            _bytes = _cannotReserve ? 0 : bytes;
        }
        catch (DiskException)
        {
            // The witness can run without it, and the journal reports a failing disk.
        }
    }

    /// <summary>A deletion alone would give the space back only a moment later.</summary>
    private void Remove(string name)
    {
        if (File.Exists(Path.Combine(disk.Directory, name)))
        {
            using IDiskFile file = disk.Open(name);
            file.Truncate(0);
            disk.Delete(name);
        }
    }
}
