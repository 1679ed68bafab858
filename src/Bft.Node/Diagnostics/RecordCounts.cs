using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>What the witness recorded since it began. The core adds, any thread reads.</summary>
internal sealed class RecordCounts
{
    private long _batches;
    private long _messages;
    private long _bodyBytes;
    private long _certified;

    /// <summary>Bodies recorded: acked, or fetched because they are certified.</summary>
    public long Batches => Volatile.Read(ref _batches);

    public long Messages => Volatile.Read(ref _messages);

    /// <summary>As they came: compressed, where they are.</summary>
    public long BodyBytes => Volatile.Read(ref _bodyBytes);

    /// <summary>Batches that are stored with their certificate.</summary>
    public long Certified => Volatile.Read(ref _certified);

    public void OnRecorded(VerifiedBatch batch)
    {
        Volatile.Write(ref _batches, _batches + 1);
        Volatile.Write(ref _messages, _messages + batch.Statement.Statement.Body.MessageCount);
        Volatile.Write(ref _bodyBytes, _bodyBytes + batch.Body.Length);
    }

    public void OnStored(StoredTip tip) => Volatile.Write(ref _certified, _certified + (long)(tip.Certificate.Batch.Sequence.Value - tip.From.Value) + 1);
}
