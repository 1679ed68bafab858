using System.Globalization;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Names the shares of a <c>retainBytes</c> for the status, the metrics, the log and the commands.</summary>
internal static class ShareNames
{
    public const string Orders = "orders";
    public const string NeededOrders = "needed_orders";
    public const string AppendOnlyOrders = "append_only_orders";

    private const string PublishersWait = "publishers wait";

    private static readonly Row[] Rows =
    [
        new(ShareKind.Messages, "messages", "messages", "the oldest messages are deleted"),
        new(ShareKind.Orders, Orders, "records of orders", "the largest order loses its oldest positions"),
        new(ShareKind.NeededInTopic, "needed_in_topic", "messages that consumers need", PublishersWait),
        new(ShareKind.NeededMessages, "needed_messages", "messages that consumers need", PublishersWait),
        new(ShareKind.NeededState, "needed_state", "state of groups and gateways", "those wait"),
        new(ShareKind.NeededCopies, "needed_copies", "copies that consumers need", "consumers make no more copies"),
        new(ShareKind.NeededMail, "needed_mail", "unread mail", "mail is refused"),
        new(ShareKind.NeededDeadLetters, "needed_dead_letters", "unfinished dead letters", "workers wait"),
        new(ShareKind.NeededOrders, NeededOrders, "records of orders that consumers need", "those orders wait for their consumers"),
        new(ShareKind.AppendOnly, "append_only", "append-only messages", "publishers are refused"),
        new(ShareKind.AppendOnlyOrders, AppendOnlyOrders, "records of append-only orders", "those orders stall"),
    ];

    /// <summary>Returns null for a share without a limit, for a part of another share, and for one that is no <c>retainBytes</c>.</summary>
    public static ShareUse? UseOf(Share share) =>
        share.LimitBytes is { } limit && Array.Find(Rows, row => row.Kind == share.Id.Kind) is { } named
            ? new ShareUse(named.Name, share.Id.Owner ?? "", share.Id.Sender ?? "", share.Id.Topic, share.UsedBytes, limit)
            : null;

    /// <summary>Returns words such as "acme: append-only messages from globex".</summary>
    public static string TitleOf(ShareUse use)
    {
        string sender = use.Sender.Length == 0 || use.Sender == use.Owner ? "" : $" from {use.Sender}";
        string limit = use.Topic is { } topic ? $"topic {topic}" : use.Owner;
        return PlainText.Escape($"{limit}: {RowOf(use)?.Content ?? use.Kind}{sender}");
    }

    /// <summary>It is rounded down, so that a share with room never shows as full.</summary>
    public static string PercentOf(ShareUse use) => string.Create(CultureInfo.InvariantCulture, $"{Math.Floor(100 * use.Ratio):0} %");

    /// <summary>Returns sentences that say how full a share is, what follows and who can help. The last has no full stop.</summary>
    public static string WarningOf(ShareUse use) => $"{StateOf(use)} {RemedyOf(use)}";

    /// <summary>Returns sentences that say how full a share is, and what follows.</summary>
    public static string StateOf(ShareUse use) =>
        $"A share of retainBytes is {PercentOf(use)} used ({TitleOf(use)}).{(RowOf(use) is { } row ? $" When it is full, {row.WhenFull}." : "")}";

    /// <summary>Returns a sentence without its full stop that says who can help.</summary>
    public static string RemedyOf(ShareUse use) => use.Topic is null
        ? "The operators can raise that organisation's retainBytes in cluster.yaml"
        : "Its owner can raise that with `bft topic edit --retain-bytes`";

    private static Row? RowOf(ShareUse use) => Array.Find(Rows, row => row.Name == use.Kind);

    private sealed record Row(ShareKind Kind, string Name, string Content, string WhenFull);
}
