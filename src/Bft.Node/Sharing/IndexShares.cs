using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>D8: stops the organisations that are above their part of the journal's index, once that is nearly full.</summary>
/// <remarks>The index also changes through peers, retention and purges, so it is measured and not counted.</remarks>
internal sealed class IndexShares(BatchStore store, Func<ClusterFile> cluster, long bytesMax)
{
    private const int IntervalMs = 5000;

    private volatile Account[] _stopped = [];
    private volatile LimitUse[] _use = [];
    private long _dueMs;

    /// <summary>How full the index is, in KiB. It is empty if the index is not shared.</summary>
    public IEnumerable<LimitUse> Use => _use;

    /// <summary>Returns why a batch is not acked, or null if it may be. Any thread may call it.</summary>
    public ExceededLimit? WhyRefused(StreamHeader stream, Slot slot)
    {
        Account[] stopped = _stopped;
        if (stopped.Length == 0 || stream.Topic == ClusterDirectory.Topic || store.IsStored(slot))
        {
            return null;
        }

        Account account = AccountOf(stream, cluster().Directory);
        if (account.Sender is null || !stopped.Contains(account))
        {
            return null;
        }

        return account.Owner == account.Sender ? ExceededLimit.Index : ExceededLimit.GuestIndex;
    }

    public void OnSecond(long nowMs)
    {
        if (nowMs >= _dueMs)
        {
            _dueMs = nowMs + IntervalMs;
            _stopped = Measure(cluster().Directory);
        }
    }

    private static long BytesOf(StreamLog log) => log.Index.MemoryBytes;

    private static Account AccountOf(StreamHeader stream, ClusterDirectory directory)
    {
        string? sender = directory.OrganisationOf(stream.Publisher);
        return new Account(sender, directory.OwnerOf(stream.Topic)?.Name ?? sender);
    }

    private Account[] Measure(ClusterDirectory directory)
    {
        int count = directory.Organisations.Count;
        if (count < 2)
        {
            _use = [];
            return [];
        }

        long used = store.Streams.Sum(BytesOf);
        long full = bytesMax - (bytesMax / 10);
        _use = [new LimitUse(GrowingLimit.Index, int.CreateSaturating(used >> 10), int.CreateSaturating((full >> 10) + 1))];
        if (used < full)
        {
            return [];
        }

        long part = bytesMax / count;
        return [.. store.Streams.AggregateBy(log => AccountOf(log.Header, directory), 0L, (sum, log) => sum + BytesOf(log))
            .GroupBy(account => account.Key.Sender, StringComparer.Ordinal)
            .Where(sender => sender.Sum(account => account.Value) > part)
            .SelectMany(sender => sender.Where(account => account.Value > (account.Key.Owner == sender.Key ? part : part / count)))
            .Select(account => account.Key)];
    }

    /// <summary>Only the owner can free the index of its topics, so what a guest has there stops it nowhere else.</summary>
    private readonly record struct Account(string? Sender, string? Owner);
}
