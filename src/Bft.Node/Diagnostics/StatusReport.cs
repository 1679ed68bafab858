using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>What a witness says about itself, to anyone (info) and to known clients (status).</summary>
internal sealed class StatusReport(
    NodeIdentity identity, string dataDirectory, Run run, BatchStore store, WitnessDriver driver, PeerLinks peers,
    StallDetector stalls, ConfigurationReload reload,
    NodeLoad load, TimeProvider time)
{
    internal const string DataLossHelp = "docs/operations.md, 'A disk rolled back, a witness wiped'";
    private readonly long _startedUnixMs = time.WallMs;

    public InfoFrame Info => new(
        identity.Committee.Cluster,
        identity.Index,
        identity.Signer.PublicKey,
        identity.Committee.Epoch,
        $"bft {ProcessMetrics.Version}",
        identity.Committee.Limits);

    /// <summary>What the disk has left for this user; 0 when the data directory is gone. Unit: bytes.</summary>
    public long FreeBytes => FreeBytesIn(dataDirectory);

    /// <summary>Null unless the witness uses an object store.</summary>
    public Tiering? Tiering { get; init; }

    public required OrderStalls Orders { get; init; }

    public required ConnectionLimiter Connections { get; init; }

    public GrowthWatch Growth => driver.Growth;

    public DiskSpace Space => driver.Space!;

    public DiskLedger Ledger => driver.Quotas!.Ledger;

    public long IgnoredRecords => driver.Directory?.Ignored ?? 0;

    public WitnessState State => stalls.IsStalled ? WitnessState.Stalled : driver.State;

    public Probe Probe() => new(
        State != WitnessState.Stalled, State == WitnessState.Serving, (string)NodeInstruments.Tag("state", State).Value!);

    /// <summary>The status with the streams that this key may learn about.</summary>
    public StatusFrame For(PublicKey key)
    {
        TopicVisibility visibility = new(identity.Cluster, key);
        StreamStatus[] streams =
            [.. store.Streams.Where(log => visibility.MaySee(log.Header)).Take(FrameLimits.StatusStreamsMax + 1).Select(StatusOf)];
        return BriefFor(key) with
        {
            Streams = [.. streams.Take(FrameLimits.StatusStreamsMax)],
            IsStreamsTruncated = streams.Length > FrameLimits.StatusStreamsMax,
            LargestTopics =
            [
                .. Ledger.TopicSizes.OrderByDescending(size => size.Bytes)
                    .Where(size => identity.Committee.IndexOf(key) is not null || identity.Cluster.RulesOf(size.Topic).MayList(key))
                    .Take(StatusFrame.LargestTopicsMax),
            ],
            Clients = [.. Connections.Owners().Where(MayKnow).OrderByDescending(client => client.Connections).Take(StatusFrame.ClientsMax)],
        };

        // When a client is online is its organisation's business.
        bool MayKnow(ConnectedClient client) => identity.Cluster.ClientOf(client.Key) is { } entry
            && (client.Key == key || identity.Committee.IndexOf(key) is not null
                || (entry.Organisation is { } owner && identity.Cluster.Directory.ManagedBy(key)?.Name == owner));
    }

    /// <summary>The status without the streams, and with the shares and stalled orders that this key may know of.</summary>
    public StatusFrame BriefFor(PublicKey key)
    {
        ClusterFile cluster = identity.Cluster;
        ShareVisibility shares = new(cluster, key);
        return Summary() with
        {
            Shares = [.. Ledger.Uses.Where(shares.MaySee).OrderByDescending(use => use.Ratio).Take(StatusFrame.SharesMax)],
            StalledOrders = [.. Orders.Stalled.Where(MayListRecords).Take(StatusFrame.StalledOrdersMax)],
        };

        bool MayListRecords(StalledOrder order) => cluster.Committee.IndexOf(key) is not null
            || cluster.RulesOf(new Topic(BuiltInTopics.Order + order.Topic.Name)).MayList(key);
    }

    /// <summary>What every client may know.</summary>
    public StatusFrame Summary()
    {
        (WitnessState state, bool hasReloadFailed) = (State, reload.HasFailed);
        return new StatusFrame(identity.Index, state, TextOf(state, Space.Warning, hasReloadFailed, Tiering?.Warning ?? "", Growth.Warning))
        {
            HasReloadFailed = hasReloadFailed || Tiering?.Reload.HasFailed == true,
            Load = load.Now,
            IsDiskFull = Space.IsFull,
            RoomBytes = Math.Max(0, Space.RoomBytes),
            Epoch = identity.Committee.Epoch,
            Release = ProcessMetrics.Version,
            TimeUnixMs = time.WallMs,
            Run = run,
            Mark = driver.DurableMark,
            StartedUnixMs = _startedUnixMs,
            JournalBytes = BytesIn(dataDirectory),
            EvidenceCount = driver.EvidenceCount,
            StreamCount = store.StreamCount,
            DamagedCount = store.Damages.Count,
            RepairedCount = store.Damages.Mended,
            Work = new WorkCounts(SignatureCounts.Made, SignatureCounts.Verified, FileDisk.Flushes.Count, (long)GC.GetTotalPauseDuration().TotalMicroseconds, GC.GetTotalAllocatedBytes()),
            Peers = [.. peers.All.Where(link => link.Standing != WitnessStanding.Leaver).Select(link => new PeerStatus(link.Peer, link.IsConnected, link.LastHeardMs))],
        };
    }

    /// <summary>What an operator should know, as a sentence without its full stop; nothing when all is well.</summary>
    internal static string TextOf(
        WitnessState state, string disk, bool hasReloadFailed = false, string tiering = "", string growth = "") => string.Join(". ", ((string[])
    [
        state switch
        {
            WitnessState.Recovering => "The witness acknowledges no batches until enough peers have answered its "
                + "start-up rollback check. If this lasts, check that the other witnesses are running and reachable",
            WitnessState.NotAcking =>
                $"The witness has lost data and acknowledges no batches for two days. See {DataLossHelp}",
            WitnessState.Following => "The witness copies the cluster's data, and is not a member of the committee",
            WitnessState.TakingOver => "The witness is taking over from the previous committee. If this lasts, see `bft committee status`",
            WitnessState.Left => "The witness has left the committee. `bft committee status` says when it may be switched off",
            WitnessState.Stalled => "The witness is making no progress and acknowledges no batches. Check whether its disk "
                + "still completes writes",
            _ => "",
        },

        // The reason may quote cluster.yaml, so only the log has it.
        hasReloadFailed
            ? "The last reload failed, so the previous cluster.yaml still applies and removed clients are still admitted. "
                + "The witness's log has the reason"
            : "",
        tiering,
        growth,
        disk,
    ]).Where(sentence => sentence.Length > 0));

    internal static long FreeBytesIn(string directory) => Measured(() => new DriveInfo(directory).AvailableFreeSpace);

    internal static long BytesIn(string directory) => Measured(() => BytesOf(new DirectoryInfo(directory).EnumerateFiles()));

    /// <summary>The bytes of files. One that is gone since it was listed (a segment retired, a checkpoint renamed) counts nothing.</summary>
    internal static long BytesOf(IEnumerable<FileInfo> listed) => listed.Sum(file => file.Exists ? file.Length : 0);

    /// <summary>Without its directory the witness ends within a second, and is asked until then.</summary>
    internal static long Measured(Func<long> bytes)
    {
        try
        {
            return bytes();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    private static StreamStatus StatusOf(StreamLog log) =>
        new(log.Header.Id, log.Header.Topic, log.Header.Publisher, log.Header.Incarnation, log.Tip?.Sequence, log.Floor);
}
