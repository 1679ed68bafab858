using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Reads one admin's stream of the directory from the store, batch by batch.</summary>
internal sealed class DirectoryStream(StreamLog log, Sequence next)
{
    private Sequence _next = next;

    /// <summary>The records of the batches below this slot are in force.</summary>
    public Sequence AppliedEnd { get; private set; }

    public bool HasNews => _next < log.End;

    public bool IsQueued { get; set; }

    public long RetryAt { get; set; }

    public void OnApplied() => AppliedEnd = _next;

    /// <summary>Returns the next batch, or null while it is being repaired or fetched from the object store.</summary>
    public (BatchStatement Statement, byte[] Body)? TryRead()
    {
        // Only an earlier release can have applied a retention to this topic.
        Sequence slot = _next = log.NextBody(_next);
        try
        {
            StoredRead<(BatchStatement, byte[])?> read = HasNews ? new(log, () => Read(slot)) : default;
            (BatchStatement, byte[])? batch = read.Pending is null ? read.Result : null;
            _next = batch is null ? slot : slot.Following;
            return batch;
        }
        catch (Exception failure) when (failure is StoreDamageException or ObjectStoreException)
        {
            return null;
        }
    }

    private (BatchStatement, byte[])? Read(Sequence slot)
    {
        byte[] body = new byte[log.BodyLength(slot)];
        log.ReadBody(slot, body);
        return BatchStatement.TryParse(
            log.Header.Cluster, log.ReadStatement(slot).Bytes.Span, out BatchStatement? statement, out _)
            ? (statement, body)
            : null;
    }
}
