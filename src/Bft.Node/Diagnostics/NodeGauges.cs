using System.Diagnostics.Metrics;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>The metrics that are read from the witness's state whenever somebody collects them.</summary>
internal sealed class NodeGauges(Meter meter, StatusReport report)
{
    private StatusFrame _status = report.Summary();

    public void Register(Func<Committee> committee, RecordCounts recorded, NodeLoad load, ConnectionLimiter limiter, LogQueue log)
    {
        // A meter reads its instruments in the order of their creation, so this one refreshes the status for the rest.
        meter.CreateObservableGauge("bft_state", States, description: "The state of the witness: 1 for the current state, 0 for the others.");
        meter.CreateObservableGauge(
            "bft_peer_connected",
            () => _status.Peers.Select(peer => new Measurement<int>(peer.IsConnected ? 1 : 0, [new("peer", peer.Witness.ToString())])),
            description: "1 while this witness is connected to the peer, otherwise 0.");
        meter.CreateObservableGauge(
            "bft_queue_length",
            () => Enum.GetValues<Stage>().Select(stage => new Measurement<int>(load.LengthOf(stage), NodeInstruments.Tag("stage", stage))),
            description: "Frames, inputs or batches that wait in a stage.");
        meter.CreateObservableGauge(
            "bft_limit_used_ratio",
            () => report.Growth.Uses.Select(use => new Measurement<double>((double)use.Used / use.Max, NodeInstruments.Tag("limit", use.Limit))),
            description: "The used part of a limit that only grows, from 0 to 1. For key_streams, that of the key with the most.");
        meter.CreateObservableGauge(
            "bft_share_used_ratio",
            () => report.Ledger.Uses.GroupBy(use => use.Kind, StringComparer.Ordinal)
                .Select(kind => new Measurement<double>(kind.Max(use => use.Ratio), [new("share", kind.Key)])),
            description: "The used part of the fullest share of retainBytes of each kind. 1 means full. bft status names the share.");
        Gauge("bft_orders_stalled", "Ordered topics whose batches have waited for 10 s without a cut.", () => report.Orders.Stalled.Count);
        Gauge("bft_orders_stalled_seconds", "How long the longest of those stalls has lasted, or 0.", () =>
            report.Orders.Stalled.Select(order => order.Seconds).DefaultIfEmpty().Max());
        Gauge("bft_directory_ignored", "Records of admins, and streams of other keys, that the directory ignores.", () =>
            report.IgnoredRecords);
        Gauge("bft_witnesses", "The number of witnesses in the cluster.", () => committee().Size.Count);
        Gauge("bft_quorum", "The number of witnesses that must acknowledge a batch.", () => committee().Size.Quorum);
        Gauge("bft_epoch", "The newest epoch that the witness knows. Each change of committee adds 1.", () => committee().Epoch.Value);
        Gauge("bft_behind_batches", "Batches that are known to be certified and are not stored here yet.", () => _status.Load.BehindBatches);
        Gauge("bft_connections", "Open incoming connections from clients, peers and unauthenticated callers.", () => limiter.ConnectionCount);
        Gauge("bft_reload_failed", "1 from a failed reload of cluster.yaml or the tiering file until one succeeds, otherwise 0.", () => _status.HasReloadFailed ? 1 : 0);
        Counter("bft_log_dropped_lines_total", "Log lines that were dropped because the log was blocked or could not be written.", () => log.Dropped);
        Gauge("bft_offenders", "Witnesses and publishers that are proven faulty. See bft evidence.", () => _status.EvidenceCount);
        Counter("bft_signatures_total", "Signatures created.", () => _status.Work.Signatures);
        Counter("bft_verifications_total", "Signatures verified.", () => _status.Work.Verifications);
        RegisterStorage(recorded);
        ProcessMetrics.Register(meter);
    }

    public void Register(WitnessCore core) => meter.CreateObservableCounter<double>(
        "bft_thread_busy_seconds_total",
        () => [new(core.Busy.Seconds, [new("thread", "core")]), new(core.JournalBusy.Seconds, [new("thread", "journal")])],
        description: "Time in which a single thread worked or waited for the disk. At a rate of 1, more cores do not help.");

    private void RegisterStorage(RecordCounts recorded)
    {
        Gauge("bft_streams", "Streams stored on this witness.", () => _status.StreamCount);
        Gauge("bft_damaged_records", "Damaged records that have not been repaired yet.", () => _status.DamagedCount);
        Counter("bft_repaired_records_total", "Damaged records that were repaired from a peer.", () => _status.RepairedCount);
        Counter("bft_recorded_batches_total", "Batches written to the journal.", () => recorded.Batches);
        Counter("bft_recorded_messages_total", "Messages written to the journal.", () => recorded.Messages);
        Counter("bft_recorded_bytes_total", "Bytes of batch bodies written to the journal.", () => recorded.BodyBytes);
        Counter("bft_certified_batches_total", "Batches stored with a quorum certificate.", () => recorded.Certified);
        Counter("bft_commits_total", "Journal commits flushed to disk, including those before the last restart.", () => (long)_status.Mark.Value);
        Gauge("bft_journal_bytes", "Total size of the files in the data directory.", () => _status.JournalBytes);
        Gauge("bft_disk_free_bytes", "Free space on the data directory's file system.", () => report.FreeBytes);
        Gauge("bft_disk_size_bytes", "The size of that file system.", () => report.Space.TotalBytes);
        Gauge("bft_disk_room_bytes", "The free space above the witness's reserve.", () => _status.RoomBytes);
        Gauge("bft_disk_full", "1 while the witness takes no new messages for lack of space, otherwise 0.", () => _status.IsDiskFull ? 1 : 0);
    }

    private IEnumerable<Measurement<int>> States()
    {
        _status = report.Summary();
        return Enum.GetValues<WitnessState>().Where(state => state != WitnessState.Unspecified)
            .Select(state => new Measurement<int>(state == _status.State ? 1 : 0, NodeInstruments.Tag("state", state)));
    }

    private void Gauge(string name, string help, Func<long> read) => meter.CreateObservableGauge(name, read, description: help);

    private void Counter(string name, string help, Func<long> read) => meter.CreateObservableCounter(name, read, description: help);
}
