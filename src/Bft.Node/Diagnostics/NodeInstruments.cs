using System.Diagnostics.Metrics;
using System.Text.Json;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;
using Bft.Storage;
using Grpc.Core;

namespace Bft.Node;

/// <summary>The stages in which a witness's work waits.</summary>
internal enum Stage
{
    /// <summary>A publisher's frame waits for its fair share.</summary>
    Admission,

    /// <summary>A verified input waits for the core's thread.</summary>
    Core,

    /// <summary>A batch waits until its record is on disk.</summary>
    Journal,
}

/// <summary>Measures events as they happen in one witness. <see cref="NodeGauges"/> adds what is read on demand.</summary>
/// <remarks>The metrics endpoint has no authentication, so no label holds a key, topic or address. Thread-safe.</remarks>
internal sealed class NodeInstruments : IDisposable
{
    public const string Name = "Bft.Node";

    private static readonly KeyValuePair<string, object?>[] StageTags = [.. Enum.GetValues<Stage>().Select(stage => Tag("stage", stage))];
    private static readonly double[] Seconds = [.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10];

    private readonly Histogram<double> _flushes;
    private readonly Histogram<double> _waits;
    private readonly ReasonCounts<RefusalReason> _refusals;
    private readonly ReasonCounts<IgnoreReason> _ignored;
    private readonly ReasonCounts<StatusCode> _failedCalls;
    private long _servedBytes;
    private int _subscriptions;
    private int _tipWatchers;

    public NodeInstruments()
    {
        _flushes = Histogram(
            "bft_disk_flush_seconds", "Duration of disk flushes. Every acknowledgement waits for one.",
            [.. FlushTimes.BoundMs.Select(bound => bound / 1e3)]);
        _waits = Histogram("bft_queue_wait_seconds", "Time that work waited in a stage.", Seconds);
        Certifications = new CertificationTimes(Histogram(
            "bft_certification_seconds", "Time from recording a batch to storing its certificate.", Seconds));
        _refusals = new(Meter, "bft_refusals_total", "Batches that were refused.");
        _ignored = new(Meter, "bft_ignored_inputs_total", "Inputs that changed nothing, such as duplicates.");
        _failedCalls = new(Meter, "bft_failed_calls_total", "Calls that the witness ended with an error status.");
        Meter.CreateObservableCounter(
            "bft_served_bytes_total", () => Volatile.Read(ref _servedBytes), description: "Bytes of batch bodies sent to readers and peers.");
        Meter.CreateObservableGauge<int>(
            "bft_subscriptions",
            () => [new(_subscriptions, [new("kind", "messages")]), new(_tipWatchers, [new("kind", "tips")])],
            description: "Open subscription calls. A reader takes messages from one witness and watches the tips of others.");
        FileDisk.Flushes.Flushed += OnFlushed;
    }

    /// <summary>The timestamp at which a wait begins. Waits measure the machine, so they follow the system's clock.</summary>
    public static long Now => TimeProvider.System.GetTimestamp();

    public Meter Meter { get; } = new(Name);

    public CertificationTimes Certifications { get; }

    public UnstoredBatches UnstoredBatches { get; } = new();

    /// <summary>Returns a label whose value is an enum's name in snake case.</summary>
    public static KeyValuePair<string, object?> Tag<T>(string name, T value)
        where T : struct, Enum => new(name, JsonNamingPolicy.SnakeCaseLower.ConvertName(value.ToString()));

    /// <summary>Records a wait that began at an earlier <see cref="Now"/> and ends now.</summary>
    public void OnWaited(Stage stage, long since)
    {
        if (_waits.Enabled)
        {
            _waits.Record(TimeProvider.System.GetElapsedTime(since).TotalSeconds, StageTags[(int)stage]);
        }
    }

    /// <summary>The core's thread calls this with what each input made the role decide.</summary>
    public void OnDecided(WitnessEffects effects)
    {
        foreach (StreamId stream in effects.Dropped)
        {
            UnstoredBatches.Forget(stream);
        }

        foreach (WitnessRecord record in effects.Records)
        {
            if (record is BatchRecord { Batch: { } batch })
            {
                Certifications.OnRecorded(batch);
            }
        }

        foreach (StoredTip tip in effects.StoredTips)
        {
            Certifications.OnStored(tip);
            UnstoredBatches.OnStored(tip.Certificate.Batch.Slot);
        }

        foreach (PublisherRefusal refusal in effects.Refusals)
        {
            OnRefused(refusal.Refusal.Reason);
        }

        foreach (IgnoreReason reason in effects.Ignored)
        {
            _ignored.Add(reason);
        }
    }

    public void OnRefused(RefusalReason reason) => _refusals.Add(reason);

    public void OnCallFailed(StatusCode status) => _failedCalls.Add(status);

    public void OnServed(int bytes) => Interlocked.Add(ref _servedBytes, bytes);

    public void CountSubscription(bool withBodies, int change) =>
        Interlocked.Add(ref withBodies ? ref _subscriptions : ref _tipWatchers, change);

    public void Dispose()
    {
        FileDisk.Flushes.Flushed -= OnFlushed;
        Meter.Dispose();
    }

    private void OnFlushed(TimeSpan took) => _flushes.Record(took.TotalSeconds);

    private Histogram<double> Histogram(string name, string help, double[] bounds) =>
        Meter.CreateHistogram(name, "s", help, tags: null, new InstrumentAdvice<double> { HistogramBucketBoundaries = bounds });

    /// <summary>A counter with one series for each value of an enum. All exist from the start, so that alerts see the first event.</summary>
    private sealed class ReasonCounts<T>
        where T : struct, Enum
    {
        private readonly T[] _reasons = Enum.GetValues<T>();
        private readonly long[] _counts;

        public ReasonCounts(Meter meter, string name, string help)
        {
            _counts = new long[_reasons.Length];
            meter.CreateObservableCounter(
                name, () => _reasons.Select((reason, i) => new Measurement<long>(Volatile.Read(ref _counts[i]), Tag("reason", reason))),
                description: help);
        }

        public void Add(T reason)
        {
            if (Array.IndexOf(_reasons, reason) is >= 0 and int index)
            {
                Interlocked.Increment(ref _counts[index]);
            }
        }
    }
}
