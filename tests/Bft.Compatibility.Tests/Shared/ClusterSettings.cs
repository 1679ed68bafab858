using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;

namespace Bft.Compatibility.Tests;

/// <summary>Lists every setting that was read from a cluster.yaml, so that two versions' readings can be compared.</summary>
internal static class ClusterSettings
{
    public static string[] Describe(ClusterFile file)
    {
        (ClusterLimits limits, SharingPolicy sharing, EdgePolicy edge) = (file.Limits, file.Sharing, file.Edge);
        return
        [
            Line("cluster", file.Genesis.Name, file.Genesis.Cluster),
            Line("limits", limits.BatchBytesMax, limits.MessageBytesMax, limits.MessageCountMax, limits.TableBytesMax),
            Line("window", limits.WindowSlots, limits.WindowBytes),
            .. file.Witnesses.Select(w => Line("witness", w.Index.Value, w.Address, w.Key, w.Pin, w.NextPin, w.Socket)),
            .. file.Clients.Select(c => Line("client", c.Name, c.Key, c.Weight, c.MessagesPerSecond, c.BytesPerSecond)),
            .. file.Topics.Select(t => Line(
                "topic", t.Pattern, Keys(t.Publishers), Keys(t.Readers), t.RetainBytes, t.RetainAge, t.RetainHistoryAge)),
            Line("sharing", sharing.By, sharing.MessagesPerSecond, sharing.BytesPerSecond),
            Line(
                "edge", edge.ConnectionsMax, edge.ConnectionsPerAddressMax, edge.StrangersMax, edge.PerKeyMax, edge.UnreadBytesMax),
        ];
    }

    private static string Line(params object?[] values) => string.Join(' ', values.Select(value => value ?? "-"));

    private static string Keys(IEnumerable<PublicKey> keys) =>
        string.Join(',', keys.Select(key => key.ToString()).Order(StringComparer.Ordinal));
}
