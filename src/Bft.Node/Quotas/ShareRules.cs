namespace Bft.Node;

internal enum ShareVerdict
{
    HasRoom,

    /// <summary>The share loses old ranges until it fits. <see cref="ShareDeletions"/> chooses them.</summary>
    Delete,

    /// <summary>Nothing there may be deleted, so the share takes no new batches.</summary>
    Refuse,
}

/// <summary>D8, U3, M2, A4: decides what follows from a share's figures. It reads nothing else.</summary>
internal static class ShareRules
{
    public static ShareVerdict Judge(Share share) => share.Id.Kind switch
    {
        ShareKind.Messages or ShareKind.Orders or ShareKind.Keys => IsOver(share) ? ShareVerdict.Delete : ShareVerdict.HasRoom,

        // These refuse only through their parts.
        ShareKind.NeededInTopic or ShareKind.NeededOrders or ShareKind.Orderer => ShareVerdict.HasRoom,

        // In a full topic, only the organisations above an equal part wait.
        ShareKind.NeededOfSender => RefuseIf(IsOver(share) && (share.Whole is null || IsOver(share.Whole))),
        ShareKind.NeededMessages or ShareKind.NeededState or ShareKind.NeededCopies or ShareKind.NeededMail
            or ShareKind.NeededDeadLetters => RefuseIf(IsOver(share)),
        ShareKind.AppendOnly => RefuseIf(IsUsedUp(share)),

        // This covers new keys too, which would otherwise each get their first batches in. Batches in flight can take a
        // faulty key far beyond its part, so those do not count.
        ShareKind.AppendOnlyOrders => RefuseIf(IsStretched(share, except: Math.Min(share.ExcessBytes, ShareSizes.InFlightBytesMax))),
        ShareKind.OrdererInOrder => RefuseIf(HasUsedItsPart(share, orderer: share.Whole!, orders: share.Whole!.Whole!)),
        _ => throw new ArgumentOutOfRangeException(nameof(share)),
    };

    /// <summary>
    /// Each orderer has a part that a faulty one cannot take. Within it, each order has a part that the publishers of other
    /// topics cannot use up.
    /// </summary>
    private static bool HasUsedItsPart(Share inOrder, Share orderer, Share orders) =>
        IsUsedUp(orders) && IsUsedUp(orderer) && (IsUsedUp(inOrder) || IsStretched(orderer));

    private static bool IsOver(Share share) => share.UsedBytes > share.LimitBytes;

    private static bool IsUsedUp(Share share) => share.UsedBytes >= share.LimitBytes;

    private static bool IsStretched(Share share, long except = 0) => (share.UsedBytes - except) / ShareSizes.OrderStretch >= share.LimitBytes;

    private static ShareVerdict RefuseIf(bool isFull) => isFull ? ShareVerdict.Refuse : ShareVerdict.HasRoom;
}
