using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>A4: charges append-only topics to their owner's share. Nothing there can be deleted, so a full share refuses publishers.</summary>
/// <remarks>Growth is counted as it is stored. Deletions and other settings show in the next measurement of all streams.</remarks>
internal sealed class PromisedShares(BatchStore store, Func<ClusterFile> cluster)
{
    private readonly Dictionary<StreamLog, long> _counted = []; // bound: the streams of append-only topics
    private readonly Dictionary<Account, long> _bytes = []; // bound: the same
    private readonly Dictionary<(string? Owner, string? Sender), OrdererShares?> _orderers = []; // bound: the pairs of organisations
    private volatile HashSet<Account> _stopped = [];

    public long OwnBytesOf(Organisation owner) => _bytes.GetValueOrDefault(new Account(owner.Name, owner.Name, Order: null));

    /// <summary>Returns why a batch is not acked, or null if it may be. Any thread may call it.</summary>
    public ExceededLimit? WhyRefused(StreamHeader stream, Slot slot) =>
        _stopped is { Count: > 0 } stopped && IsIn(stopped, AccountOf(stream))
        && cluster().EnforcedPromiseOf(stream.Topic) is not null && !store.IsStored(slot)
            ? ExceededLimit.AppendOnly
            : null;

    public void OnStored(StreamHeader stream)
    {
        if (cluster().EnforcedPromiseOf(stream.Topic) is not null && store.TryFind(stream.Id, out StreamLog? log))
        {
            if (StoppedBy(Count(log)) is { } full && !_stopped.Contains(full))
            {
                _stopped = [.. _stopped, full];
            }
        }
    }

    public void Measure()
    {
        _counted.Clear();
        _bytes.Clear();
        _orderers.Clear();
        ClusterFile now = cluster();
        IEnumerable<Topic> topics = now.Directory.Promises.Made.Keys.Where(topic => now.EnforcedPromiseOf(topic) is not null);
        foreach (StreamLog log in topics.SelectMany(store.StoredIn))
        {
            Count(log);
        }

        _stopped = [.. _bytes.Keys.Select(StoppedBy).OfType<Account>()];
    }

    private Account Count(StreamLog log)
    {
        Account account = AccountOf(log.Header);
        long bytes = log.JournalBytes;
        long growth = bytes - _counted.GetValueOrDefault(log);
        _counted[log] = bytes;
        _bytes[account] = _bytes.GetValueOrDefault(account) + growth;
        if (account.Order is not null)
        {
            OrderersOf(account)?.Add(account.Orderer, growth);
        }

        return account;
    }

    private static bool IsIn(HashSet<Account> stopped, Account account) =>
        stopped.Contains(account) || (account.Order is not null && stopped.Contains(account.AllOrders));

    /// <summary>Returns what is full: the account, all orders of its owner for its sender, or nothing.</summary>
    private Account? StoppedBy(Account account)
    {
        if (account.Order is null)
        {
            return _bytes[account] >= LimitOf(account) ? account : null;
        }

        OrdererShares? shares = OrderersOf(account);
        if (shares is { IsFull: true })
        {
            return account.AllOrders;
        }

        return shares?.HasUsedPart(account.Orderer, _bytes[account]) == true ? account : null;
    }

    /// <summary>Each guest has a fixed part beside the owner's share, because what it takes is never given back.</summary>
    private long? LimitOf(Account account)
    {
        Ownership ownership = cluster().Directory.Ownership;
        int parts = account.Sender == account.Owner ? 1 : Math.Max(1, ownership.Organisations.Count - 1);
        return ownership.Named(account.Owner)?.RetainBytes / parts;
    }

    private OrdererShares? OrderersOf(Account account)
    {
        if (!_orderers.TryGetValue((account.Owner, account.Sender), out OrdererShares? shares))
        {
            shares = OrdererShares.Of(cluster().Directory, account.Owner, account.Sender, LimitOf(account));
            _orderers[(account.Owner, account.Sender)] = shares;
        }

        return shares;
    }

    /// <summary>O1: the records of orders have a share of their own, so that a message that fills a share still gets its position.</summary>
    private Account AccountOf(StreamHeader stream)
    {
        Account account = new(cluster().Directory.OwnerOf(stream.Topic)?.Name, cluster().SenderOf(stream), Order: null);
#if PLANTED
        if (Planted.Is("orderers-share-one-account") && BuiltInTopics.OrderedBy(stream.Topic.Name) is not null)
        {
            return account with { Order = stream.Topic };
        }
#endif
        return BuiltInTopics.OrderedBy(stream.Topic.Name) is null ? account : account with { Order = stream.Topic, Orderer = stream.Publisher };
    }

    private readonly record struct Account(string? Owner, string? Sender, Topic? Order, PublicKey Orderer = default)
    {
        /// <summary>It covers new keys too, which would otherwise each get their first batches in.</summary>
        public Account AllOrders => new(Owner, Sender, new Topic(BuiltInTopics.Order));
    }
}
