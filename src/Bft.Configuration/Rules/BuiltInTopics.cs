using System.Text;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Receipts;

namespace Bft.Configuration;

/// <summary>The topics that Bft makes for itself, and their policies in a cluster with organisations.</summary>
internal static class BuiltInTopics
{
    public const string Inbox = "inbox/";
    public const string Reply = "reply/";
    public const string Progress = "group/";
    public const string Dead = LetterSources.Prefix;
    public const string Gateway = "gateway/";
    public const string GatewayStatus = "gateway-status/";
    public const string Parked = CopySources.Prefix;

    /// <summary>O1: the records of an ordered topic. They follow that topic, and not a client or group as the others do.</summary>
    public const string Order = "$bft/order/";

    /// <summary>O16: the name under which a topic's order counts as one of its consumers. No client or group can have it.</summary>
    public const string OrderConsumer = "$bft/order";

    /// <summary>M2: the unread mail that one organisation may have in a mailbox without a <c>retainBytes</c>.</summary>
    public const long UnreadBytesMax = 64_000_000;

    private const int ParkedHashLength = 32;

    private static readonly string[] Prefixes = [Inbox, Reply, Progress, Dead, Gateway, GatewayStatus, Parked];
    private static readonly string[] Everybody = [EntryReader.AllClients];

    /// <summary>It has no age limit, because nobody publishes an unchanged encryption key again.</summary>
    public static DirectoryTopic Keys { get; } =
        new("keys", Everybody, Everybody) { RetainBytes = 64_000_000, RetainHistoryAge = TimeSpan.FromDays(30) };

    /// <summary>Returns the prefix and the client or group of a built-in topic, or null for any other.</summary>
    public static (string Prefix, string Name)? Split(string topic)
    {
        foreach (string prefix in Prefixes)
        {
            if (topic.StartsWith(prefix, StringComparison.Ordinal))
            {
                return (prefix, topic[prefix.Length..]);
            }
        }

        return null;
    }

    /// <summary>Returns the ordered topic whose records a topic holds, or null for any other topic.</summary>
    public static string? OrderedBy(string topic) =>
        topic.Length > Order.Length && topic.StartsWith(Order, StringComparison.Ordinal) ? topic[Order.Length..] : null;

    public static bool Includes(string topic) => Split(topic) is not null || topic == Keys.Name;

    /// <summary>Tells whether clients of every organisation can fill a topic without its owner's consent.</summary>
    public static bool IsMail(string topic) => Split(topic) is (Inbox or Reply, _);

    /// <summary>Tells whether a topic holds a group's or a gateway's state.</summary>
    public static bool IsState(string topic) => Split(topic) is (Progress or Gateway, _);

    /// <summary>Tells whether a topic holds what a group or gateway must write in order to finish messages.</summary>
    public static bool IsOfConsumer(string topic) => Split(topic) is (Progress or Dead or Gateway or GatewayStatus or Parked, _);

    /// <summary>U4: returns the name of the topic to which a consumer copies the messages that it parks.</summary>
    public static string ParkedOf(string topic, string consumer) =>
        $"{Parked}{Sha256.Hash(Encoding.UTF8.GetBytes(topic)).ToString()[..ParkedHashLength]}/{consumer}";

    /// <summary>Returns the consumer whose progress, state or copies a topic holds, or null for any other topic.</summary>
    public static string? ConsumerOf(string topic) => Split(topic) switch
    {
        (Progress, _) => topic,
        (Gateway, var client) => client,
        (Parked, { Length: > ParkedHashLength + 1 } rest) when rest[ParkedHashLength] == '/' => rest[(ParkedHashLength + 1)..],
        _ => null,
    };

    /// <summary>M1: returns the consumer that handles a mailbox or dead letters, or null for any other topic.</summary>
    public static string? ReaderOf(string topic) => Split(topic) switch
    {
        (Inbox, var client) => client,
        (Dead, var group) => Progress + group,
        _ => null,
    };

    public static string[] OfClient(string name) => [Inbox + name, Reply + name, Gateway + name, GatewayStatus + name];

    public static string[] OfGroup(string name) => [Progress + name, Dead + name];

    public static DirectoryTopic Mailbox(string prefix, string owner) => Make(prefix, owner, Everybody, [owner]);

    /// <summary>A gateway's state is limited by size, so that a gateway that is stopped keeps it.</summary>
    public static DirectoryTopic OfGateway(string prefix, string owner, IEnumerable<string> statusReaders) =>
        new(prefix + owner, [owner], prefix == Gateway ? [owner] : [.. statusReaders.Prepend(owner).Distinct(StringComparer.Ordinal)])
        {
            RetainBytes = prefix == Gateway ? 256_000_000 : 4_000_000,
            RetainHistoryAge = TimeSpan.FromHours(1),
        };

    public static DirectoryTopic Group(string prefix, DirectoryGroup group, Organisation owner, IEnumerable<string> admins)
    {
        string[] members = [.. group.Members, .. admins];
        return Make(prefix, group.Name, members, prefix == Dead ? members : [.. members, .. group.Readers, $"*@{owner.Name}"]);
    }

    /// <summary>
    /// Mail is limited by age, so that no sender pushes out another's. That age spares the mail and the dead letters that
    /// nobody has handled (M1). Progress is limited by size, so that an idle group keeps it.
    /// </summary>
    public static DirectoryTopic Make(string prefix, string name, IReadOnlyList<string> publishers, IReadOnlyList<string> readers)
    {
        TimeSpan age =
            prefix switch { Inbox => TimeSpan.FromDays(30), Dead => TimeSpan.FromDays(90), _ => TimeSpan.FromHours(1) };
        return new DirectoryTopic(prefix + name, publishers, readers)
        {
            RetainBytes = prefix == Progress ? 4_000_000 : null,
            RetainAge = prefix == Progress ? null : age,
            RetainHistoryAge = age,
        };
    }
}
