using System.Diagnostics;
using System.Globalization;
using System.Text;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>What a witness counts, as monitoring systems read it (Prometheus text exposition format 0.0.4). It names no key, topic or address.</summary>
internal sealed class MetricsPage(StatusReport report, RecordCounts recorded, ConnectionLimiter limiter)
{
    public const string ContentType = "text/plain; version=0.0.4; charset=utf-8";

    public string Now()
    {
        StatusFrame status = report.Summary();
        Lines lines = new();
        lines.Add("bft_state", "gauge", "1 for what the witness does: serving, or why it does not ack.", [.. Enum.GetValues<WitnessState>().Where(state => state != WitnessState.Unspecified).Select(state => ($"state=\"{NameOf(state)}\"", state == status.State ? 1.0 : 0))]);
        lines.Add("bft_peer_connected", "gauge", "1 while the call to another witness is open.", [.. status.Peers.Select(peer => ($"peer=\"{peer.Witness}\"", peer.IsConnected ? 1.0 : 0))]);
        lines.Add("bft_connections", "gauge", "Open connections of clients, peers and strangers.", limiter.ConnectionCount);
        lines.Add("bft_streams", "gauge", "Streams that are stored.", status.StreamCount);
        lines.Add("bft_offenders", "gauge", "Parties proven faulty; see bft evidence.", status.EvidenceCount);
        lines.Add("bft_damaged_records", "gauge", "Stored records that cannot be read at the moment.", status.DamagedCount);
        lines.Add("bft_repaired_records_total", "counter", "Damaged records that came again from a peer.", status.RepairedCount);
        lines.Add("bft_recorded_batches_total", "counter", "Batches written to the journal.", recorded.Batches);
        lines.Add("bft_recorded_messages_total", "counter", "Messages in them.", recorded.Messages);
        lines.Add("bft_recorded_bytes_total", "counter", "Bytes of their bodies.", recorded.BodyBytes);
        lines.Add("bft_certified_batches_total", "counter", "Batches stored with the acks of a quorum.", recorded.Certified);
        lines.Add("bft_commits_total", "counter", "Durable group commits, over all runs.", status.Mark.Value);
        lines.Add("bft_journal_bytes", "gauge", "Size of the files in the data folder.", status.JournalBytes);
        lines.Add("bft_disk_free_bytes", "gauge", "What its file system has left; at none the witness stops.", report.FreeBytes);
        lines.Add("bft_disk_flush_seconds", "How long flushes of files took; no ack leaves before its own.", FileDisk.Flushes);
        lines.Add("bft_signatures_total", "counter", "Signatures made.", status.Work.Signatures);
        lines.Add("bft_verifications_total", "counter", "Signatures verified.", status.Work.Verifications);
        lines.Add("bft_gc_pause_seconds_total", "counter", "Time for which garbage collection held all threads.", status.Work.PauseMicroseconds / 1e6);
        lines.Add("process_start_time_seconds", "gauge", "When the process began, since 1970.", status.StartedUnixMs / 1e3);
        lines.Add("process_cpu_seconds_total", "counter", "Processor time, user and system.", Environment.CpuUsage.TotalTime.TotalSeconds);
        lines.Add("process_resident_memory_bytes", "gauge", "Memory in use.", Environment.WorkingSet);
        return lines.ToString();
    }

    private static string NameOf(WitnessState state) => state switch
    {
        WitnessState.Recovering => "recovering",
        WitnessState.Serving => "serving",
        WitnessState.NotAcking => "not_acking",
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
