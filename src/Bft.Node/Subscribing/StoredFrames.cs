using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Frames from the store: the same bytes for subscribers, for those who fetch, and for publishers that ask again.</summary>
internal static class StoredFrames
{
    /// <summary>A range's certificate and its statements down to the first slot asked for (S1).</summary>
    public static CertifiedFrame Certified(StreamLog log, StoredRange range)
    {
        SignedStatement[] statements = new SignedStatement[checked((int)(range.To.Value - range.From.Value + 1))];
        for (int i = 0; i < statements.Length; i++)
        {
            statements[i] = log.ReadStatement(new Sequence(range.From.Value + (ulong)i));
        }

        return new CertifiedFrame(log.ReadCertificate(range), statements);
    }

    /// <summary>X3: returns how far a topic is purged and closed, or null if it is neither.</summary>
    public static PurgeFrame? Purge(BatchStore store, Topic topic, ulong closed = 0)
    {
        ulong counter = store.PurgedUpTo(topic);
        return counter > 0 || closed > 0 ? new PurgeFrame(topic, counter) { Closed = closed } : null;
    }

    /// <summary>S2: the lower end of what is kept, with its proof.</summary>
    public static FloorFrame Floor(StreamLog log, Sequence floor) => new(new Slot(log.Header.Id, floor), log.ReadFloorCertificate(floor));

    /// <summary>W6: a batch that is durable here, stored or above the stored tip; null when it is not. Its body is in pooled memory.</summary>
    public static BatchFrame? Batch(StreamLog log, Sequence sequence, Digest digest)
    {
        // S3: a slot whose body was skipped is recorded too, and a peer would take its empty body for a lie.
        if (log.FindAboveTip(sequence, digest) is { Body.Length: > 0 } recorded)
        {
            PooledBuffer body = PooledBuffer.Rent(recorded.Body.Length);
            return log.TryRead(recorded.Body, body.Memory.Span) ? Batch(SignedStatement.From(recorded.Statement), body) : null;
        }

        if (!log.HasBody(sequence))
        {
            return null;
        }

        SignedStatement statement = log.ReadStatement(sequence);
        return Sha256.Hash(statement.Bytes.Span) == digest ? Batch(statement, (PooledBuffer)Body(log, sequence).BodyOwner!) : null;
    }

    /// <summary>E6: the same, but the original alone if retention has deleted the body or the disk has damaged it.</summary>
    public static BatchFrame? BatchOrOriginal(StreamLog log, Sequence sequence, Digest digest)
    {
        VerifiedStatement? open = log.FindAboveTip(sequence, digest)?.Statement;
        SignedStatement? stored = open is null && log.HasStatement(sequence) ? log.ReadStatement(sequence) : null;
        SignedStatement? original = open is not null ? SignedStatement.From(open) : stored;
        if (original is null || Sha256.Hash(original.Bytes.Span) != digest)
        {
            return null;
        }

        try
        {
            return Batch(log, sequence, digest) ?? (log.NextBody(sequence) > sequence || log.FindAboveTip(sequence, digest) is not null ? Original(original) : null);
        }
        catch (StoreDamageException failure) when (failure.Reading.Status == JournalReadStatus.Damaged)
        {
            return Original(original);
        }
    }

    /// <summary>A body is never empty, so an empty one says that there is none.</summary>
    public static BatchFrame Original(SignedStatement original) => new(new SignedBatch(original.Bytes, original.Signature, default));

    /// <summary>A body in pooled memory; dispose its owner when it is written.</summary>
    public static BodyFrame Body(StreamLog log, Sequence sequence)
    {
        PooledBuffer body = PooledBuffer.Rent(log.BodyLength(sequence));
        try
        {
            log.ReadBody(sequence, body.Memory.Span);
            return new BodyFrame(new Slot(log.Header.Id, sequence), body.Memory, body);
        }
        catch
        {
            body.Dispose();
            throw;
        }
    }

    private static BatchFrame Batch(SignedStatement statement, PooledBuffer body) => new(new SignedBatch(statement.Bytes, statement.Signature, body.Memory, body));
}
