using System.Diagnostics;
using System.Diagnostics.Metrics;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>Times each batch from its record to its stored certificate, as a histogram and as a span.</summary>
/// <remarks>The core's thread adds, and any thread reads the totals.</remarks>
internal sealed class CertificationTimes(Histogram<double> histogram)
{
    private const int PendingMax = 16_384;

    private static readonly ActivitySource Source = new(NodeInstruments.Name);

    private readonly Dictionary<Slot, (long At, int Messages)> _pending = []; // bound: PendingMax
    private long _count;
    private long _microseconds;

    public long Count => Volatile.Read(ref _count);

    public long Microseconds => Volatile.Read(ref _microseconds);

    public void OnRecorded(VerifiedBatch batch)
    {
        if (_pending.Count == PendingMax)
        {
            // Batches that are never certified would otherwise take all places.
            _pending.Clear();
        }

        _pending.TryAdd(batch.Reference.Slot, (TimeProvider.System.GetTimestamp(), batch.Statement.Statement.Body.MessageCount));
    }

    public void OnStored(StoredTip tip)
    {
        // A witness that skips deleted history can advance by any number of slots at once.
        ulong top = tip.Certificate.Batch.Sequence.Value;
        for (ulong slot = Math.Max(tip.From.Value, top - Math.Min(top, PendingMax)); slot <= top; slot++)
        {
            if (_pending.Remove(new Slot(tip.Header.Id, new Sequence(slot)), out (long At, int Messages) batch))
            {
                TimeSpan took = TimeProvider.System.GetElapsedTime(batch.At);
                Volatile.Write(ref _microseconds, _microseconds + (long)took.TotalMicroseconds);
                Volatile.Write(ref _count, _count + 1);
                histogram.Record(took.TotalSeconds);
                Trace(tip.Header, slot, batch.Messages, took);
            }
        }
    }

    private static void Trace(StreamHeader stream, ulong slot, int messages, TimeSpan took)
    {
        if (!Source.HasListeners())
        {
            return;
        }

        using Activity? span = Source.StartActivity(
            $"certify {stream.Topic}", ActivityKind.Server, default(ActivityContext), startTime: TimeProvider.System.GetUtcNow() - took);
        span?.SetTag("messaging.system", "bft")
            .SetTag("messaging.operation.name", "certify")
            .SetTag("messaging.destination.name", stream.Topic.Name)
            .SetTag("messaging.destination.partition.id", stream.Id.ToString())
            .SetTag("messaging.batch.message_count", messages)
            .SetTag("messaging.bft.sequence", (long)slot);
    }
}
