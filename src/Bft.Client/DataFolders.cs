using System.Text;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Where a client keeps what: one folder per cluster, identity and topic, so that several may share a data directory.</summary>
internal static class DataFolders
{
    public static string JournalsIn(string folder) => Path.Combine(folder, "journal");

    public static string JournalOf(string folder, ClusterId cluster, PublicKey identity, Topic topic) =>
        Path.Combine(JournalsIn(folder), NameOf(cluster, identity, topic.Name));

    public static string DirectoryOf(string folder, ClusterId cluster, int era = 0) =>
        Path.Combine(folder, $"directory-{NameOf(cluster)}{(era == 0 ? "" : $"-{era}")}.bft");

    public static string OrdersOf(string folder, ClusterId cluster, PublicKey identity) =>
        Path.Combine(folder, "orders", NameOf(cluster, identity));

    public static string ChainOf(string folder, ClusterId cluster) => Path.Combine(folder, $"committee-{NameOf(cluster)}.bft");

    public static string CursorOf(string folder, ClusterId cluster, PublicKey identity, Topic topic, string name, SubjectFilter? filter = null) =>
        Path.Combine(folder, "cursors", NameOf(cluster, identity, topic.Name, name) + SuffixOf(filter));

    /// <summary>A filtered cursor has moved past messages that another filter wants, so each filter has its own.</summary>
    private static string SuffixOf(SubjectFilter? filter) =>
        filter is null ? "" : $"-{NameOf([.. filter.SortedPatterns.Select(pattern => $"{pattern.Length}:{pattern}")])}";

    public static string NameOf(params object[] parts) => Sha256.Hash(Encoding.UTF8.GetBytes(string.Join('\n', parts))).ToString()[..32];
}
