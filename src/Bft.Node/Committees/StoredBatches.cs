using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Node;

/// <summary>E8: answers a question about which batches this witness stores. It reads the disk, so it runs beside the core.</summary>
internal static class StoredBatches
{
    /// <param name="store">What is stored.</param>
    /// <param name="question">The batches.</param>
    /// <param name="maySee">Tells whether the caller may learn about a stream.</param>
    public static CommitteeMessage Answer(BatchStore store, BatchQuestion question, Predicate<StreamHeader> maySee) =>
        StatementsAnswer.AskedBy(question) is { } first ? StatementsFrom(store, first, maySee) : Stored(store, question, maySee);

    private static StatementsAnswer StatementsFrom(BatchStore store, Slot first, Predicate<StreamHeader> maySee)
    {
        if (!store.TryFind(first.Stream, out StreamLog? log) || !maySee(log.Header) || !log.HasStatement(first.Sequence))
        {
            return new StatementsAnswer([]);
        }

        try
        {
            // Records in the object store are fetched into the cache meanwhile, and the caller asks again.
            StoredRead<BatchStatement[]> read = new(log, () => ReadStatements(log, first.Sequence));
            return new StatementsAnswer(read.Pending is null ? read.Result : []);
        }
        catch (Exception failure) when (failure is StoreDamageException or ObjectStoreException)
        {
            return new StatementsAnswer([]);
        }
    }

    private static BatchStatement[] ReadStatements(StreamLog log, Sequence first)
    {
        ulong count = Math.Min(StatementsAnswer.CountMax - (first.Value % StatementsAnswer.CountMax), log.End.Value - first.Value);
        return
        [
            .. Enumerable.Range(0, (int)count)
                .Select(place => new Sequence(first.Value + (ulong)place))
                .TakeWhile(log.HasStatement)
                .Select(slot => log.ReadStatement(slot).Bytes)
                .Select(bytes => BatchStatement.TryParse(log.Header.Cluster, bytes.Span, out BatchStatement? statement, out _) ? statement : null)
                .OfType<BatchStatement>(),
        ];
    }

    private static BatchAnswer Stored(BatchStore store, BatchQuestion question, Predicate<StreamHeader> maySee)
    {
        List<BatchRef> stored = [];
        foreach (BatchRef batch in question.Batches)
        {
            if (!store.TryFind(batch.Stream, out StreamLog? log) || !maySee(log.Header))
            {
                continue;
            }

            try
            {
                // A record in the object store is fetched into the cache meanwhile, and the caller asks again.
                StoredRead<bool> read = new(log, () => log.Stores(batch));
                if (read.Pending is not null)
                {
                    break;
                }

                stored.AddRange(read.Result ? [batch] : []);
            }
            catch (Exception failure) when (failure is StoreDamageException or ObjectStoreException)
            {
                // Other witnesses can confirm it.
            }
        }

        return new BatchAnswer(stored);
    }
}
