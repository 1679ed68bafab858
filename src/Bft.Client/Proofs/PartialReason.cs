namespace Bft.Client;

/// <summary>One reason why a genuine export is not known to be its whole topic. docs/design/wire.md has the exact rules.</summary>
public sealed class PartialReason
{
    private PartialReason(string code, string description)
    {
        Code = code;
        Description = description;
    }

    /// <summary>The file has no heads.</summary>
    public static PartialReason NoHeads { get; } = new("no-heads", "the witnesses do not confirm that it has all messages");

    /// <summary>The file itself shows batches that came before its own, and that are not deleted.</summary>
    public static PartialReason LateStart { get; } = new("late-start", "it lacks earlier messages");

    /// <summary>Too few heads name some of the file's batches.</summary>
    public static PartialReason Unconfirmed { get; } = new("unconfirmed", "it has messages that other readers may never get");

    /// <summary>A head names more batches than the file has, or a later purge.</summary>
    public static PartialReason Disputed { get; } = new("disputed", "a witness claims later messages or a later purge");

    /// <summary>A head is more than a minute later than the file's time.</summary>
    public static PartialReason TimesDiffer { get; } = new("times-differ", "its witnesses state times that are more than a minute apart");

    /// <summary>The heads are of an epoch that has ended.</summary>
    public static PartialReason Retired { get; } = new("retired", "it is older than the last change or restore of the witnesses");

    /// <summary>The topic was purged.</summary>
    public static PartialReason Purged { get; } = new("purged", "the owner has purged messages");

    /// <summary>Retention has deleted batches that the file lacks, and no promise explains that by their age.</summary>
    public static PartialReason Deleted { get; } = new("deleted", "retention has deleted messages");

    /// <summary>The file has no order, and not all heads say that the topic has never had one.</summary>
    public static PartialReason NoOrder { get; } =
        new("no-order", "the topic may have an agreed order, which the sequence of these messages does not show");

    /// <summary>Not all heads say that the topic has had no other order than the file's.</summary>
    public static PartialReason OtherOrders { get; } = new("other-orders", "the topic may have had another order of the same messages");

    /// <summary>The file lacks positions before its last batch, and shows no deletion or restore.</summary>
    public static PartialReason MissingPositions { get; } = new("missing-positions", "it lacks messages that its order has");

    /// <summary>The file lacks a cut between those of former orderers and those of the last ones.</summary>
    public static PartialReason FormerOrderers { get; } = new("former-orderers", "only former orderers vouch for a part of its order");

    /// <summary>The name that scripts can rely on, such as "no-heads".</summary>
    public string Code { get; }

    /// <summary>A clause for people.</summary>
    public string Description { get; }

    /// <inheritdoc/>
    public override string ToString() => Code;
}
