using Bft.Configuration;

namespace Bft.Node;

/// <summary>The size of each share, as a fraction of its owner's <c>retainBytes</c>. No other class divides that.</summary>
/// <remarks>
/// <code>
/// share                          the owner's                            each other organisation's
/// D8  messages                   all                                    within the owner's
///     records of orders          all, once more                         within the owner's
/// U3  needed messages            what other topics leave, or a quarter  an equal part of a quarter
///     state, copies, mail, dead  a quarter each                         an equal part of a quarter each
/// O16 needed records of orders   all, once more                         within the owner's
/// A4  append-only messages       all, taken from the messages           an equal part of all, once more
///     append-only orders         the same again, and up to twice that   the same again, and up to twice that
/// </code>
/// </remarks>
internal static class ShareSizes
{
    /// <summary>A4: orders may grow to this many times their size, because an owner gets new parts by adding topics or keys.</summary>
    public const int OrderStretch = 2;

    /// <summary>A4: two keys can have this much in flight when they are first refused (C3).</summary>
    public const long InFlightBytesMax = 1L << 30;

    private const int Tenth = 10;
    private const int Quarter = 4;

    /// <summary>Returns the size of a share of an owner, or null if that has no limit.</summary>
    /// <param name="id">A share that has no whole.</param>
    /// <param name="ownership">The organisations.</param>
    /// <param name="otherBytes">For the owner's needed messages, the bytes of its topics without consumers.</param>
    public static long? Of(ShareId id, Ownership ownership, long otherBytes = 0)
    {
        if (ownership.Named(id.Owner)?.RetainBytes is not { } all)
        {
            return null;
        }

        bool isOwn = id.Sender == id.Owner;
        int guests = ownership.Organisations.Count - 1;
        return id.Kind switch
        {
            ShareKind.Messages or ShareKind.Orders or ShareKind.NeededOrders => all,

            // A backlog gets what the owner's other topics leave, and never pushes their messages out.
            ShareKind.NeededMessages when isOwn => Math.Max(all / Quarter, all - otherBytes),
            ShareKind.NeededMessages or ShareKind.NeededState or ShareKind.NeededCopies or ShareKind.NeededMail
                or ShareKind.NeededDeadLetters => isOwn ? all / Quarter : EqualPart(all / Quarter, guests),

            // Each guest has a fixed part beside the owner's share, because what it takes is never given back.
            ShareKind.AppendOnly or ShareKind.AppendOnlyOrders => isOwn ? all : EqualPart(all, guests),
            _ => throw new ArgumentException($"A share of the kind {id.Kind} is no fraction of an owner's.", nameof(id)),
        };
    }

    public static long? EqualPart(long? bytes, int parts) => bytes / Math.Max(1, parts);

    /// <summary>D8: without a reserve, a full share would delete the least important messages before anybody could read them.</summary>
    public static long ReserveOf(long bytes) => bytes / Tenth;

    /// <summary>Returns the sum of all owners' <c>retainBytes</c>.</summary>
    public static long Total(Ownership ownership) => long.CreateSaturating(ownership.Organisations.Sum(one => (double)(one.RetainBytes ?? 0)));
}
