using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>D8: chooses the ranges that full shares lose, in one look of retention. It only plans, and changes no stream.</summary>
/// <remarks>
/// An organisation's own messages may fill its share, and what others can send gets the rest, so it never deletes them.
/// Each of these accounts loses one range at a time until it fits. A prefix counts once, however many topics it has.
/// </remarks>
/// <param name="cluster">The witness's present settings.</param>
/// <param name="policies">Says which topics ask for a retention.</param>
/// <param name="mayDelete">Tells whether a stream's oldest range may go.</param>
internal sealed class ShareDeletions(ClusterFile cluster, RetentionPolicies policies, Func<DeletionPlan, bool> mayDelete)
{
    private const int MailRank = 2;

    private enum Account
    {
        Own,
        DeadLetters,
        Guests,
        ForeignMail,
        UnknownKeys,
    }

    /// <summary>The streams that may have lost ranges.</summary>
    public List<DeletionPlan> Plans { get; } = [];

    private ClusterDirectory Directory => cluster.Directory;

    /// <summary>Plans deletions until a share fits, as far as its ranges may go.</summary>
    public void Fit(Share share, DiskLedger ledger)
    {
        DeletionPlan[] streams = [.. share.Deletable.Select(log => new DeletionPlan(log)).Where(mayDelete)];
        Plans.AddRange(streams);
        long bytes = share.LimitBytes!.Value;
        Func<StreamHeader, object?>[] bySender = [stream => Directory.OrganisationOf(stream.Publisher), stream => stream.Publisher];
        switch (share.Id.Kind)
        {
            case ShareKind.Keys:
                Fit([new DeletionOrder(streams, bySender)], bytes);
                break;
            case ShareKind.Orders:
                // The largest order loses first, so each keeps an equal part whatever happens in the others.
                Fit([new DeletionOrder(streams, [stream => stream.Topic, .. bySender])], bytes);
                break;
            default:
                Organisation owner = Directory.Ownership.Named(share.Id.Owner)!;
                FitAccounts(streams, owner, bytes, ledger.AppendOnlyBytesOf(owner.Name));
                break;
        }
    }

    private void FitAccounts(DeletionPlan[] streams, Organisation owner, long bytes, long appendOnlyBytes)
    {
#if PLANTED
        if (Crypto.Planted.Is("guest-pushes-out-other-topics"))
        {
            Fit([new DeletionOrder(streams, [stream => stream.Topic])], bytes);
            return;
        }
#endif
        long left = bytes - appendOnlyBytes;
        foreach (IGrouping<Account, DeletionPlan> account in
            streams.GroupBy(stream => AccountOf(stream.Log.Header, owner)).OrderBy(account => account.Key))
        {
            DeletionOrder[] ranks = RanksOf(account, owner);
            Fit(ranks, account.Key == Account.UnknownKeys ? bytes : Math.Max(left, ShareSizes.ReserveOf(bytes)));
            left -= ranks.Sum(rank => rank.Bytes);
        }
    }

    private Account AccountOf(StreamHeader stream, Organisation owner)
    {
        if (Payers.IsUnknown(stream.Publisher, cluster))
        {
            return Account.UnknownKeys;
        }

        bool isGuest = Payers.IsGuest(stream.Publisher, owner, Directory);
        if (BuiltInTopics.IsMail(stream.Topic.Name))
        {
            return isGuest || Directory.OwnerOf(stream.Topic) is null ? Account.ForeignMail : Account.Own;
        }

        if (isGuest)
        {
            return Account.Guests;
        }

        // The owner's workers sign dead letters, but a guest's jobs can cause any number of them.
        bool isDeadLetter = BuiltInTopics.Split(stream.Topic.Name) is (BuiltInTopics.Dead, _);
        return isDeadLetter && Directory.Organisations.Count > 1 ? Account.DeadLetters : Account.Own;
    }

    /// <summary>Deletes from the first rank that is above its reserve, until all of them fit into so many bytes.</summary>
    private void Fit(DeletionOrder[] ranks, long bytes)
    {
        long excess = ranks.Sum(rank => rank.Bytes) - bytes;
        foreach (DeletionOrder rank in ranks)
        {
            while (excess > 0 && rank.Bytes > ShareSizes.ReserveOf(bytes))
            {
                excess -= rank.DeleteOne(mayDelete);
            }
        }
    }

    private DeletionOrder[] RanksOf(IEnumerable<DeletionPlan> streams, Organisation owner)
    {
        Func<StreamHeader, object?>[] levels =
        [
            stream => CountsBySender(stream) ? null : cluster.RulesOf(stream.Topic).Entry?.Name ?? "",
            stream => CountsBySender(stream) ? Directory.OrganisationOf(stream.Publisher) : null,
            stream => CountsBySender(stream) ? stream.Publisher : null,
            stream => stream.Topic,
        ];
        return [.. streams.GroupBy(stream => RankOf(stream.Log.Header)).OrderByDescending(rank => rank.Key)
            .Select(rank => new DeletionOrder([.. rank], levels))];

        bool CountsBySender(StreamHeader stream) =>
            BuiltInTopics.IsMail(stream.Topic.Name) || Payers.IsGuest(stream.Publisher, owner, Directory);

        int RankOf(StreamHeader stream) =>
            BuiltInTopics.IsMail(stream.Topic.Name) ? MailRank : policies.AsksForRetention(cluster, stream.Topic) ? 1 : 0;
    }
}
