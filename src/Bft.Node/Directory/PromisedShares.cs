using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>A4: charges append-only topics to their owner's share. Nothing there can be cut, so a full share refuses publishers.</summary>
internal sealed class PromisedShares(BatchStore store, Func<ClusterFile> cluster)
{
    private volatile Account[] _stopped = [];
    private Dictionary<Account, long> _bytes = []; // bound: the pairs of organisations

    public long OwnBytesOf(Organisation owner) => _bytes.GetValueOrDefault(new Account(owner.Name, owner.Name));

    /// <summary>Returns why a batch is not acked, or null if it may be. Any thread may call it.</summary>
    public ExceededLimit? WhyRefused(StreamHeader stream, Slot slot) =>
        _stopped is [_, ..] stopped && stopped.Contains(AccountOf(stream))
        && cluster().EnforcedPromiseOf(stream.Topic) is not null && !store.IsStored(slot)
            ? ExceededLimit.AppendOnly
            : null;

    /// <summary>Each guest has a fixed part beside the owner's share, because what it takes is never given back.</summary>
    public void Measure()
    {
        ClusterFile now = cluster();
        _bytes = now.Directory.Promises.Made.Keys.Where(topic => now.EnforcedPromiseOf(topic) is not null).SelectMany(store.StoredIn)
            .AggregateBy(log => AccountOf(log.Header), 0L, (sum, log) => sum + log.JournalBytes).ToDictionary();
        IReadOnlyList<Organisation> all = now.Directory.Organisations;
        _stopped = [.. _bytes.Keys.Where(account => _bytes[account] >= LimitOf(account))];

        long? LimitOf(Account account) => all.FirstOrDefault(one => one.Name == account.Owner)?.RetainBytes
            / (account.Sender == account.Owner ? 1 : Math.Max(1, all.Count - 1));
    }

    /// <summary>The clients of cluster.yaml count as the owner's, and a key that is not known yet counts as nobody's.</summary>
    private Account AccountOf(StreamHeader stream)
    {
        ClusterFile now = cluster();
        string? owner = now.Directory.OwnerOf(stream.Topic)?.Name;
        bool isOwn = now.Directory.Organisations.Count == 1 || now.NameOf(stream.Publisher) is not null;
        return new Account(owner, now.Directory.OrganisationOf(stream.Publisher) ?? (isOwn ? owner : null));
    }

    private readonly record struct Account(string? Owner, string? Sender);
}
