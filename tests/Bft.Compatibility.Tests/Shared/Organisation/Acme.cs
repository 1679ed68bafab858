using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Compatibility.Tests;

/// <summary>The organisation in the packed cluster "organisation". Committed fixtures depend on these values.</summary>
internal static class Acme
{
    public const string Group = "crew@acme";

    public const string Jobs = "acme/jobs";

    /// <summary>The names of the keys. Alice has rotated from "alice-old" to "alice", and Bob was removed.</summary>
    public static IReadOnlyList<string> Keys { get; } = ["admin", "alice-old", "alice", "bob", "broker"];

    /// <summary>It has one message each from Alice's old key, from Bob and from Alice's new key.</summary>
    public static Topic News { get; } = new("acme/news");

    /// <summary>Messages 0 and 1 were purged. A cursor has read both before the purge, and 2 after it, but not 3.</summary>
    public static Topic Purged { get; } = new("acme/purged");

    /// <summary>It was removed with its message. Alice's journal still has the deleted stream.</summary>
    public static Topic Removed { get; } = new("acme/removed");

    /// <summary>Each has a released stream of two messages. Only the first release is in the checkpoint.</summary>
    public static IReadOnlyList<Topic> Released { get; } = [new("released-early"), new("released-late")];

    public static void WriteKeys(ClusterFolder folder)
    {
        foreach (string name in Keys)
        {
            FixtureKeys.WriteClient(folder, name);
        }
    }

    /// <summary>Lists every field of the directory's entries, so that two versions' readings can be compared.</summary>
    public static string[] Describe(ClusterFile file)
    {
        ClusterDirectory directory = file.Directory;
        object?[][] lines =
        [
            .. directory.Organisations.Select(o => (object?[])
            [
                "organisation", o.Name, List(o.Admins), List(o.Topics), o.ClientsMax, o.TopicsMax, o.Weight,
                o.MessagesPerSecond, o.BytesPerSecond, o.RetainBytes,
            ]),
            .. directory.Clients.Select(c => (object?[])
                ["client", c.Name, c.Key, c.Weight, c.MessagesPerSecond, c.BytesPerSecond]),
            .. directory.Topics.Select(t => (object?[])
                ["topic", t.Name, List(t.Publishers), List(t.Readers), t.RetainBytes, t.RetainAge, t.RetainHistoryAge]),
            .. directory.Groups.Select(g => (object?[])["group", g.Name, List(g.Members), List(g.Readers)]),
            .. Keys.Select(key => (object?[])["key", key, file.NameOf(FixtureKeys.KeyOf(key))]),
        ];
        return [.. lines.Select(line => string.Join(' ', line.Select(value => value ?? "-"))).Order(StringComparer.Ordinal)];
    }

    private static string List<T>(IEnumerable<T> values) => $"[{string.Join(',', values)}]";
}
