using System.Diagnostics;
using System.Globalization;
using System.Text;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>What a witness counts, as monitoring systems read it (Prometheus text exposition format 0.0.4). It names no key, topic or address.</summary>
internal sealed class MetricsPage(StatusReport report, RecordCounts recorded, ConnectionLimiter limiter, LogQueue log)
{
    public const string ContentType = "text/plain; version=0.0.4; charset=utf-8";

    public string Now()
    {
        StatusFrame status = report.Summary();
        Lines lines = new();
        lines.Add("bft_state", "gauge", "The state of the witness: 1 for the current state, 0 for the others.",
            [.. Enum.GetValues<WitnessState>().Where(state => state != WitnessState.Unspecified).Select(state => ($"state=\"{NameOf(state)}\"", state == status.State ? 1.0 : 0))]);
        lines.Add("bft_peer_connected", "gauge",
            "1 while this witness is connected to the peer, otherwise 0.",
            [.. status.Peers.Select(peer => ($"peer=\"{peer.Witness}\"", peer.IsConnected ? 1.0 : 0))]);
        lines.Add("bft_connections", "gauge",
            "Open incoming connections from clients, peers and unauthenticated callers.",
            limiter.ConnectionCount);
        lines.Add("bft_reload_failed", "gauge",
            "1 from a failed reload of cluster.yaml until one succeeds, otherwise 0.", status.HasReloadFailed ? 1 : 0);
        lines.Add("bft_log_dropped_lines_total", "counter",
            "Log lines that were dropped because the log was blocked or could not be written.", log.Dropped);
        lines.Add("bft_streams", "gauge", "Streams stored on this witness.", status.StreamCount);
        lines.Add("bft_offenders", "gauge",
            "Witnesses and publishers that are proven faulty. See bft evidence.", status.EvidenceCount);
        lines.Add("bft_damaged_records", "gauge",
            "Damaged records that have not been repaired yet.", status.DamagedCount);
        lines.Add("bft_repaired_records_total", "counter",
            "Damaged records that were repaired from a peer.", status.RepairedCount);
        lines.Add("bft_recorded_batches_total", "counter", "Batches written to the journal.", recorded.Batches);
        lines.Add("bft_recorded_messages_total", "counter", "Messages written to the journal.", recorded.Messages);
        lines.Add("bft_recorded_bytes_total", "counter",
            "Bytes of batch bodies written to the journal.", recorded.BodyBytes);
        lines.Add("bft_certified_batches_total", "counter",
            "Batches stored with a quorum certificate.", recorded.Certified);
        lines.Add("bft_commits_total", "counter",
            "Journal commits flushed to disk, including those before the last restart.", status.Mark.Value);
        lines.Add("bft_journal_bytes", "gauge", "Total size of the files in the data directory.", status.JournalBytes);
        lines.Add("bft_disk_free_bytes", "gauge",
            "Free space on the data directory's file system. The witness stops when none is left.", report.FreeBytes);
        lines.Add("bft_disk_flush_seconds",
            "Duration of disk flushes. Every acknowledgement waits for one.", FileDisk.Flushes);
        lines.Add("bft_signatures_total", "counter", "Signatures created.", status.Work.Signatures);
        lines.Add("bft_verifications_total", "counter", "Signatures verified.", status.Work.Verifications);
        lines.Add("bft_gc_pause_seconds_total", "counter",
            "Time for which garbage collection paused the process.",
            status.Work.PauseMicroseconds / 1e6);
        lines.Add("process_start_time_seconds", "gauge",
            "Start time of the process, in seconds since the Unix epoch.",
            status.StartedUnixMs / 1e3);
        lines.Add("process_cpu_seconds_total", "counter",
            "User and system CPU time of the process.",
            Environment.CpuUsage.TotalTime.TotalSeconds);
        lines.Add("process_resident_memory_bytes", "gauge", "Resident memory of the process.", Environment.WorkingSet);
        return lines.ToString();
    }

    private static string NameOf(WitnessState state) => state switch
    {
        WitnessState.Recovering => "recovering",
        WitnessState.Serving => "serving",
        WitnessState.NotAcking => "not_acking",
        WitnessState.Stalled => "stalled",
        _ => throw new UnreachableException(),
    };

    private sealed class Lines
    {
        private readonly StringBuilder _text = new();

        public void Add(string name, string type, string help, double value) => Add(name, type, help, [("", value)]);

        public void Add(string name, string type, string help, IEnumerable<(string Label, double Value)> samples)
        {
            _text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {help}\n# TYPE {name} {type}\n");
            foreach ((string label, double value) in samples)
            {
                _text.Append(CultureInfo.InvariantCulture, $"{name}{(label.Length > 0 ? $"{{{label}}}" : "")} {value}\n");
            }
        }

        public void Add(string name, string help, FlushTimes times)
        {
            _text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {help}\n# TYPE {name} histogram\n");
            IReadOnlyList<long> counts = times.Counts;
            long count = 0;
            for (int i = 0; i < counts.Count; i++)
            {
                count += counts[i];
                string bound = i < FlushTimes.BoundMs.Count ? (FlushTimes.BoundMs[i] / 1e3).ToString(CultureInfo.InvariantCulture) : "+Inf";
                _text.Append(CultureInfo.InvariantCulture, $"{name}_bucket{{le=\"{bound}\"}} {count}\n");
            }

            _text.Append(CultureInfo.InvariantCulture, $"{name}_sum {times.Total.TotalSeconds}\n{name}_count {count}\n");
        }

        public override string ToString() => _text.ToString();
    }
}
