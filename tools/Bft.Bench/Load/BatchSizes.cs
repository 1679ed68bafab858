using Bft.Bench.Measuring;
using Bft.Client;

namespace Bft.Bench.Load;

/// <summary>How large batches were, of all publishers together: a thousand with histograms of their own would hold more in them than in messages. Thread-safe.</summary>
internal sealed class BatchSizes
{
    private readonly Lock _lock = new();

    /// <summary>In each.</summary>
    public Histogram Messages { get; private set; } = new();

    /// <summary>Of each body.</summary>
    public Histogram Bytes { get; private set; } = new();

    public long Count => Messages.Count;

    public void Record(CertifiedBatch batch)
    {
        lock (_lock)
        {
            Messages.Record(batch.MessageCount);
            Bytes.Record(batch.BodyBytes);
        }
    }

    /// <summary>Those that were recorded since this was called last.</summary>
    public BatchSizes Take()
    {
        BatchSizes taken = new();
        lock (_lock)
        {
            (taken.Messages, Messages) = (Messages, taken.Messages);
            (taken.Bytes, Bytes) = (Bytes, taken.Bytes);
        }

        return taken;
    }
}
