using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>E8: answers a question about which batches this witness stores. It reads the disk, so it runs beside the core.</summary>
internal static class StoredBatches
{
    /// <param name="store">What is stored.</param>
    /// <param name="question">The batches.</param>
    /// <param name="maySee">Tells whether the caller may learn about a stream.</param>
    public static BatchAnswer Answer(BatchStore store, BatchQuestion question, Predicate<StreamHeader> maySee)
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
