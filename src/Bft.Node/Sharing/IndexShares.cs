using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>D8: stops the organisations that are above their equal part of the journal's index, once that is nearly full.</summary>
/// <remarks>The index also changes through peers, retention and purges, so it is measured and not counted.</remarks>
internal sealed class IndexShares(BatchStore store, Func<ClusterFile> cluster, long bytesMax)
{
    private const int IntervalMs = 5000;

    private volatile string[] _stopped = [];
    private long _dueMs;

    /// <summary>Returns why a batch is not acked, or null if it may be. Any thread may call it.</summary>
    public string? WhyRefused(StreamHeader stream, Slot slot) =>
        _stopped is [_, ..] stopped && stream.Topic != ClusterDirectory.Topic && !store.IsStored(slot)
        && cluster().Directory.OrganisationOf(stream.Publisher) is { } own && stopped.Contains(own, StringComparer.Ordinal)
            ? $"the share of {own} in this witness's memory for the journal's index is used up; purge topics or set retainHistoryAge"
            : null;

    public void OnSecond(long nowMs)
    {
        if (nowMs >= _dueMs)
        {
            _dueMs = nowMs + IntervalMs;
            _stopped = Measure(cluster().Directory);
        }
    }

    private static long BytesOf(StreamLog log) =>
        (log.Index.Slots.Count * StoredSlot.Bytes) + (log.Index.Certificates.Count * StoredCertificate.Bytes);

    private string[] Measure(ClusterDirectory directory)
    {
        if (directory.Organisations.Count < 2 || store.Streams.Sum(BytesOf) < bytesMax - (bytesMax / 10))
        {
            return [];
        }

        IEnumerable<KeyValuePair<PublicKey, long>> keys =
            store.Streams.AggregateBy(log => log.Header.Publisher, 0L, (sum, log) => sum + BytesOf(log));
        return [.. keys.GroupBy(key => directory.OrganisationOf(key.Key), key => key.Value, StringComparer.Ordinal)
            .Where(organisation => organisation.Sum() > bytesMax / directory.Organisations.Count)
            .Select(organisation => organisation.Key).OfType<string>()];
    }
}
