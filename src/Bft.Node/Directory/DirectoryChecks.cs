using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>D7: the checks that a batch of the directory must pass before it is acked. Any thread may call them.</summary>
internal sealed class DirectoryChecks(DirectoryKeeper keeper, Consents consents, BatchStore store, Func<ClusterFile> cluster)
{
    /// <summary>Each reading of the directory costs time for every stream, and commands continue each other's streams.</summary>
    public const int AdminStreamsMax = 1024;

    /// <summary>Returns why a batch is not acked, or null if it may be.</summary>
    public Refusal? WhyRefused(VerifiedBatch batch)
    {
        BatchStatement statement = batch.Statement.Statement;
        Slot slot = batch.Reference.Slot;
        DirectoryChange? change = DirectoryChange.Read(statement, batch.Body, cluster().Limits, out _);
        if (WhyNotItsOwn(statement.Header.Publisher, change) is { } foreign)
        {
            return new Refusal(slot, RefusalReason.NotAllowed, Text: foreign);
        }

        if (WhyOverLimit(statement, change) is { } why)
        {
            return new Refusal(slot, RefusalReason.OverLimit, Text: why);
        }

        if (change?.Records.Any(record => record.Entry is TopicOrder order && ReordersMessages(order)) == true)
        {
            // The refusal is not final, because this witness may have yet to apply the order's end and the purge.
            return new Refusal(slot, RefusalReason.OutOfWindow, Text: "the topic has had another order, and is not purged");
        }

        if (change?.Consent is not null && !change.Purges.All(consents.IsClosed))
        {
            // A2: an earlier release may have given the consent. The refusal is not final, because this witness may only lag.
            return new Refusal(slot, RefusalReason.OutOfWindow, Text: "the streams of the purge are not closed yet");
        }

        return null;
    }

    /// <summary>D2: a certified record that does not count closes its entry, so nobody may publish one for another's name.</summary>
    private string? WhyNotItsOwn(PublicKey signer, DirectoryChange? change)
    {
#if PLANTED
        if (Planted.Is("foreign-record-acked"))
        {
            return null;
        }
#endif
        Ownership ownership = cluster().Ownership;
        if (ownership.ManagedBy(signer) is not { } managed)
        {
            return "only the admins under organisations in cluster.yaml may publish to the directory";
        }

        DirectoryRecord[] closing = [.. change?.Records.Where(record => VoidRecords.Keeps(record.Entry.Id.Kind)) ?? []];
        return closing is [] || (change!.Organisation == managed.Name && ownership.Allows(signer, closing))
            ? null
            : "the change has an entry that its organisation may not set";
    }

    /// <summary>O12: a second order may begin only where it can contradict no position of the first.</summary>
    private bool ReordersMessages(TopicOrder order) =>
#if PLANTED
        !Planted.Is("second-order-counts") &&
#endif
        keeper.Applied.IsSecond(order)
        && (keeper.Applied.OrderOf(order.Name) is not null || store.StoredIn(order.Genesis.Topic).Any());

    private string? WhyOverLimit(BatchStatement statement, DirectoryChange? change)
    {
        PublicKey admin = statement.Header.Publisher;
        if (statement.Body.Length > DirectoryChange.BodyBytesMax)
        {
            return "the batch is too large for a change of the directory";
        }

        if (change is not null && WhyPurgeIsRefused(change, admin) is { } why)
        {
            return why;
        }

        // A key that has reached its limits must still be able to take rights away.
        int allowance = change is not null && change.Records.All(OnlyTakesAway) ? 2 : 1;
        if (keeper.BytesOf(admin) > allowance * AdminRecords.BytesMax)
        {
            return "this admin key has published all that one key may add to the directory";
        }

        if (BeginsStreamTooMany(statement, allowance * AdminStreamsMax))
        {
            return "this admin key has begun all streams that one key may have in the directory";
        }

        // This check comes last, because it takes the memory.
        if (!TryReserve(statement, change))
        {
            return "the organisation's records have used up their share of this witness's memory";
        }

        return null;
    }

    private string? WhyPurgeIsRefused(DirectoryChange change, PublicKey admin)
    {
        ulong counterMax = keeper.CounterNow + DirectoryKeeper.PurgeAheadMaxMs;
        if (change.Records.Any(record => record.Entry is TopicClosing or TopicPurge && record.Version > counterMax))
        {
            return "the purge reaches more than a day into the future";
        }

        if (change.Consent is not null && !cluster().Ownership.Allows(admin, change.Records.Where(record => record.Entry.NeedsConsent)))
        {
            return "the purge or promise names a topic that its organisation does not own";
        }

        if (change.Purges.Any(purge => consents.IsPromised(purge.Entry.Name)))
        {
            return "the purge names an append-only topic";
        }

        return null;
    }

    private static bool OnlyTakesAway(DirectoryRecord record) => record.Entry
        is Removal or RetiredKey or TopicClosing or TopicPurge or Confirmation
        or DirectoryTopic { Publishers: [], Readers: [] } or DirectoryGroup { Members: [], Readers: [] };

    private bool BeginsStreamTooMany(BatchStatement statement, int max) =>
        statement.Sequence.IsFirst && !store.IsStored(statement.Reference.Slot)
        && store.StoredIn(ClusterDirectory.Topic).Count(log => log.Header.Publisher == statement.Header.Publisher) >= max;

    private bool TryReserve(BatchStatement statement, DirectoryChange? change)
    {
        ClusterDirectory directory = cluster().Directory;
        return change is null || directory.ManagedBy(statement.Header.Publisher) is not { } owner
            || keeper.Memory.TryReserve(directory, owner, statement.Reference.Slot, change.Records, store.IsStored);
    }
}
