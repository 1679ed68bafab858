using System.Diagnostics;
using System.Diagnostics.Metrics;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Reports batches by OpenTelemetry's conventions for messaging. It does nothing while nobody listens.</summary>
internal static class ClientTelemetry
{
    private static readonly Meter Meter = new(Telemetry.SourceName);

    private static readonly Counter<long> Sent = Meter.CreateCounter<long>(
        "messaging.client.sent.messages", "{message}", "Messages that were certified, or that failed with the error.type.");

    private static readonly Counter<long> Consumed = Meter.CreateCounter<long>(
        "messaging.client.consumed.messages", "{message}", "Messages that were verified and delivered to the application.");

    private static readonly Histogram<double> Duration = Meter.CreateHistogram(
        "messaging.client.operation.duration", "s", "Time from a batch's first message to its certificate or its failure.", tags: null,
        new InstrumentAdvice<double> { HistogramBucketBoundaries = [.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10] });

    private static readonly Histogram<double> Stages = Meter.CreateHistogram(
        "bft.client.stage.duration", "s", "Time that a batch spent in a stage: sign, journal or quorum.", tags: null,
        new InstrumentAdvice<double> { HistogramBucketBoundaries = [.0001, .00025, .0005, .001, .0025, .005, .01, .025, .1, .25, 1, 10] });

    public static ActivitySource Source { get; } = new(Telemetry.SourceName);

    /// <summary>Call it for the first message of each batch.</summary>
    public static void OnBatchBegun(Topic topic, PendingBatch batch)
    {
        if (Sent.Enabled || Duration.Enabled || Source.HasListeners())
        {
            _ = MeasureAsync(topic, batch);
        }
    }

    /// <param name="times">When the batch was taken and signed.</param>
    /// <param name="sentAt">When it left for the witnesses. That is known only while no later batch has left.</param>
    public static void OnCertified((long Taken, long Signed) times, long? sentAt)
    {
        if (Stages.Enabled && sentAt is { } sent)
        {
            Record("sign", times.Taken, times.Signed);
            Record("journal", times.Signed, Math.Max(sent, times.Signed));
            Record("quorum", sent, TimeProvider.System.GetTimestamp());
        }

        static void Record(string stage, long from, long to) =>
            Stages.Record(TimeProvider.System.GetElapsedTime(from, to).TotalSeconds, new KeyValuePair<string, object?>("stage", stage));
    }

    public static void OnReceived(DeliveredBatch batch)
    {
        if (Consumed.Enabled || Source.HasListeners())
        {
            TagList tags = TagsOf(batch.Header.Topic, "receive");
            Consumed.Add(batch.UnreadCount, tags);
            using Activity? span = Source.StartActivity($"receive {batch.Header.Topic}", ActivityKind.Client, default(ActivityContext), tags);
            Describe(span, batch.Header, batch.Sequence, batch.UnreadCount);
        }
    }

    public static TagList TagsOf(Topic topic, string operation) => new()
    {
        { "messaging.system", "bft" },
        { "messaging.operation.name", operation },
        { "messaging.operation.type", operation },
        { "messaging.destination.name", topic.Name },
    };

    private static async Task MeasureAsync(Topic topic, PendingBatch pending)
    {
        (long begun, TagList tags) = (TimeProvider.System.GetTimestamp(), TagsOf(topic, "send"));
        using Activity? span = Source.StartActivity($"send {topic}", ActivityKind.Client, default(ActivityContext), tags);
        try
        {
            CertifiedBatch batch = await pending.Certified.ConfigureAwait(false);
            Sent.Add(batch.MessageCount, tags);
            Describe(span, batch.Header, batch.Sequence, batch.MessageCount);
        }
        catch (Exception error)
        {
            tags.Add("error.type", error.GetType().FullName);
            Sent.Add(pending.MessageCount, tags);
            span?.SetTag("error.type", error.GetType().FullName).SetStatus(ActivityStatusCode.Error, error.Message);
        }

        Duration.Record(TimeProvider.System.GetElapsedTime(begun).TotalSeconds, tags);
    }

    private static void Describe(Activity? span, StreamHeader stream, Sequence sequence, int messages) =>
        span?.SetTag("messaging.destination.partition.id", stream.Id.ToString())
            .SetTag("messaging.bft.sequence", (long)sequence.Value)
            .SetTag("messaging.batch.message_count", messages);
}
