using System.Diagnostics.Metrics;
using System.Security.Cryptography;
using Bft.Protocol.Membership;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>A witness's use of its object store: the start, the mover's thread, and what operators are told.</summary>
internal sealed class Tiering : IDisposable
{
    /// <summary>A start waits only this long to learn whether the prefix is another witness's.</summary>
    private static readonly TimeSpan OwnerTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReadCheckInterval = TimeSpan.FromSeconds(4);

    private readonly S3ObjectStore _store;
    private readonly CancellationTokenSource _stop;
    private readonly string _directory;
    private readonly MoverThread _thread;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly CauseLog _readFailures;
    private volatile bool _isBehind;
    private volatile bool _isUnreadable;

    private Tiering(NodeOptions options, NodeIdentity identity, IDisk disk, ILogger log, CancellationToken stopping)
    {
        TieringFile settings = TieringFile.Load(options.TieringFile!);
        Reload = new TieringReload(settings, Apply, log);
        (_directory, _log) = (options.DataDirectory, log);
        _time = options.Time;
        _stop = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        _readFailures = new CauseLog(log.StoreReadFailed, _time);
        _store = new S3ObjectStore(settings, StoreCredentials.Of(settings), _stop.Token) { Time = _time };
        SegmentBytes = Math.Min(options.Edge.JournalSegmentBytes, settings.LocalBytes / 8);
        string owner = OwnerOf(identity.Index, identity.Committee);
        WaitingReads reads = new(() => _store.BytesRead, TimeSpan.FromSeconds(S3ObjectStore.StallSeconds), _time);
        Tier = new SegmentTier(disk, new TierOptions(
            _store, settings.LocalBytes, owner, RandomNumberGenerator.GetHexString(16, lowercase: true), reads.RunAsync)
        {
            ReadFailed = OnReadFailed,
        });
        Throttle = new DiskThrottle(SegmentBytes, _time);
        SegmentMover mover = new(Tier, SegmentBytes)
        {
            FoundEarlierFolder = folder => log.EarlierObjects(folder, _store.Location),
            DeletionRefused = new CauseLog(log.DeletionRefused, _time).Report,
        };
        _thread = new MoverThread(Tier, mover, log, _time);
    }

    public SegmentTier Tier { get; }

    public TieringReload Reload { get; }

    public DiskThrottle Throttle { get; }

    public long SegmentBytes { get; }

    public long BytesRead => _store.BytesRead;

    /// <summary>What the status says about the store; empty if all is well. Only the log has the store's own words.</summary>
    public string Warning =>
        _thread.IsFailing ? "The object store is failing, so old segments stay on the disk. The witness's log has the reason"
        : _isUnreadable ? "Old history cannot be read from the object store. The witness's log has the reason"
        : Throttle.IsLimiting ? "Uploads to the object store lag and the disk is nearly full, so the witness slows publishers down"
        : _isBehind ? "Uploads to the object store are slower than publishing, so the disk is filling up"
        : Reload.HasFailed ? "The last reload of the tiering file or its credentials failed. The witness's log has the reason"
        : "";

    private long FreeBytes => StatusReport.FreeBytesIn(_directory);

    /// <summary>Returns how the object bft-owner names a witness.</summary>
    public static string OwnerOf(WitnessIndex witness, Committee committee) => $"witness {witness} of cluster {committee.Cluster}";

    /// <summary>Prepares the data directory before the journal is opened. Returns null if tiering is off.</summary>
    public static async Task<Tiering?> OpenAsync(
        NodeOptions options, NodeIdentity identity, IDisk disk, ILogger log, CancellationToken stopping)
    {
        Tiering? tiering = options.TieringFile is null ? null : new Tiering(options, identity, disk, log, stopping);
        bool isOn = false;
        try
        {
            if (tiering is not null && !options.TurnsTieringOff)
            {
                await tiering.RefuseForeignPrefixAsync();
                isOn = true;
                return tiering;
            }

            if (tiering is not null)
            {
                TieringOff.BringBack(tiering.Tier, tiering.FreeBytes, options.Time, log);
            }

            TieringOff.Finish(disk, log);
            return null;
        }
        catch (NodeFailure) when (stopping.IsCancellationRequested)
        {
            throw new OperationCanceledException(stopping);
        }
        finally
        {
            if (!isOn)
            {
                tiering?.Dispose();
            }
        }
    }

    public async Task RunAsync(Journal journal, BatchStore batches, DiskSpace space, CoreMailbox core, NodeLifetime lifetime)
    {
        if (space.IsFull)
        {
            _log.MakingRoom(FreeBytes >> 20);
        }

        await using CancellationTokenRegistration ending = lifetime.Stopping.Register(_stop.Cancel);
        await Task.WhenAll(_thread.RunAsync(journal, batches, core, _stop.Token), WatchDiskAsync(space), WatchReadsAsync());
    }

    public void Register(Meter meter)
    {
        Gauge("bft_tiering_failing", "1 while the object store is down or refuses requests, otherwise 0.",
            () => _thread.IsFailing || _isUnreadable ? 1 : 0);
        Gauge("bft_tiering_behind", "1 while uploads lag so far that the disk is filling up, otherwise 0.", () => _isBehind ? 1 : 0);
        Gauge("bft_tiering_throttling", "1 while the witness slows publishers down to keep its disk from filling, otherwise 0.", () => Throttle.IsLimiting ? 1 : 0);
        Gauge("bft_tiering_objects", "Journal segments in the object store.", () => Tier.Manifest.Segments.Count);
        Gauge("bft_tiering_stored_bytes", "Total size of those segments.", () => Tier.Manifest.Segments.Values.Sum(segment => segment.Length));
        Gauge("bft_tiering_evicted_segments", "Journal segments that are only in the object store.", () => Tier.Evicted.Count);

        void Gauge(string name, string help, Func<long> read) => meter.CreateObservableGauge(name, read, description: help);
    }

    public void Dispose()
    {
        _stop.Cancel();
        _store.Dispose();
    }

    private async Task RefuseForeignPrefixAsync()
    {
        try
        {
            await PrefixOwner.CheckAsync(Tier).WaitAsync(OwnerTimeout, _time, CancellationToken.None);
        }
        catch (Exception failure) when (failure is TimeoutException or ObjectStoreException and not ForeignStoreException)
        {
            // The mover asks again before it writes anything, and reports the failure.
        }
    }

    private void Apply(TieringFile settings)
    {
        _store.Reload(settings, StoreCredentials.Of(settings));
        Tier.LocalBytes = settings.LocalBytes;

        // The operator learns now whether the new secrets work, and not at the next upload.
        _thread.CheckSecrets();
    }

    private void OnReadFailed(string reason)
    {
        if (!_stop.IsCancellationRequested)
        {
            _readFailures.Report(reason);
            _thread.CheckStore();
        }
    }

    /// <summary>Uploads and listings can work while reads fail, as for objects that were moved to an archive.</summary>
    private async Task WatchReadsAsync()
    {
        using PeriodicTimer timer = new(ReadCheckInterval, _time);
        while (await timer.WaitForNextTickAsync(_stop.Token))
        {
            _isUnreadable = await Tier.IsUnreadableAsync();
        }
    }

    private async Task WatchDiskAsync(DiskSpace space)
    {
        CauseLog throttling = new(_ => _log.Throttling(FreeBytes >> 20), _time);
        bool wasFailing = false;
        using PeriodicTimer timer = new(DiskThrottle.Interval, _time);
        for (long tick = 0; await timer.WaitForNextTickAsync(_stop.Token); tick++)
        {
            // Measuring the whole directory ten times a second is worth its cost only on a nearly full disk.
            long room = space.RoomBytes;
            if (room < Throttle.StartBytes || tick % 10 == 0)
            {
                WatchUploads(room);
            }

            Throttle.Update(_isBehind, room, _thread.StepTime);
            if (Throttle.IsLimiting)
            {
                throttling.Report("");
            }
            else if (!_isBehind)
            {
                throttling.Reset();
            }

            if (wasFailing && !_thread.IsFailing)
            {
                _readFailures.Reset();
            }

            wasFailing = _thread.IsFailing;
        }
    }

    private void WatchUploads(long room)
    {
        long local = Tier.LocalBytes;
        long excess = _thread.IsIdle ? 0 : StatusReport.BytesIn(_directory) - local;
        bool isBehind = excess > (_isBehind ? 0 : Math.Clamp(room, 0, local / 2));
        if (isBehind && !_isBehind)
        {
            _log.UploadsBehind(excess >> 20, FreeBytes >> 20);
        }
        else if (_isBehind && !isBehind)
        {
            _log.UploadsCaughtUp();
        }

        _isBehind = isBehind;
    }
}
