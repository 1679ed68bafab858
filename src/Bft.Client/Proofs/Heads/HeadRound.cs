using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>What f + 1 heads of a round say about one stream.</summary>
/// <param name="Header">The stream.</param>
/// <param name="Floor">A correct witness has deleted the bodies below this slot.</param>
/// <param name="End">A correct witness stores the slots below this one.</param>
/// <param name="Due">A complete file has the slots below this one, unless they are deleted.</param>
internal readonly record struct CredibleStream(StreamHeader Header, Sequence Floor, Sequence End, Sequence Due)
{
    /// <summary>A correct witness with that floor says that the deleted bodies are at least this old.</summary>
    public uint DeletedSeconds { get; init; }
}

/// <summary>What a file has of one stream: the slots from the first to its last batch, whose certificate is of this epoch.</summary>
internal readonly record struct HeldStream(Sequence First, BatchStatement Last, Epoch Epoch)
{
    public StreamHeader Header => Last.Header;

    public SlotRange Slots => new(First, Last.Sequence.Following);
}

/// <summary>H2: the heads of at least n − f members of one committee, and what they prove together. It never changes.</summary>
internal sealed class HeadRound
{
    public const long SkewMaxMs = 5000;

    /// <summary>The heads of a whole export are at most this much later than its time.</summary>
    public const long SpanMaxMs = 60_000;

    private const int ExtraStreamsMax = 64;

    public HeadRound(Committee committee, IEnumerable<ListedHead> heads)
    {
        Committee = committee;
        Heads = [.. heads.OrderBy(one => one.Head.Witness)];
        PurgedUpTo = Credible(head => head.PurgedUpTo);
        Streams = [.. Heads.SelectMany(one => one.Entries, (one, entry) => (one.Head, Entry: entry))
            .GroupBy(claim => claim.Entry.Id).Select(Merge).Where(stream => !stream.Due.IsFirst)];
    }

    public Committee Committee { get; }

    public IReadOnlyList<ListedHead> Heads { get; }

    public ulong PurgedUpTo { get; }

    public IReadOnlyList<CredibleStream> Streams { get; }

    public AppendOnlyPromise? Promise => AppendOnlyPromise.Of(
        Committee.Size.LowestCredible(Heads.Where(one => one.Head.PromisedSeconds > 0).Select(one => one.Head.PromisedCounter)),
        Credible(head => head.PromisedSeconds));

    /// <summary>O12: what all the heads say about the topic's orders, or null if they differ.</summary>
    public Digest? Order => CountOf(Heads[0].Head.Order) == Heads.Count ? Heads[0].Head.Order : null;

    /// <summary>Whether f + 1 heads name the same order, or say that there were several.</summary>
    public bool StatesAnOrder => Heads.Select(one => one.Head.Order)
        .Any(order => order is not null && order != SignedHead.NoOrder && CountOf(order) >= Committee.Size.OneCorrect);

    public long EarliestMs => Heads.Min(one => one.Head.TimeMs);

    public long LatestMs => Heads.Max(one => one.Head.TimeMs);

    /// <summary>Whether a head is so far from the others that it weakens the round's times or order, or makes it much longer.</summary>
    public bool HasOutlier => Heads.Any(IsOutlier);

    public static bool IsPurged(Incarnation incarnation, ulong purgedUpTo) => purgedUpTo > 0 && incarnation.Counter <= purgedUpTo;

    /// <summary>Returns for each of a file's streams the slot below which a correct witness stores the file's batches.</summary>
    /// <remarks>
    /// A liar can complete a certificate in private, so a batch counts only if f + 1 heads reach its slot. Retired keys can
    /// certify anything for a slot, so a last batch of an earlier epoch must be the very tip of f + 1 heads.
    /// </remarks>
    public IEnumerable<KeyValuePair<StreamId, Sequence>> ConfirmedEndsOf(IEnumerable<HeldStream> file)
    {
        Dictionary<StreamId, Sequence> ends = Streams.ToDictionary(stream => stream.Header.Id, stream => stream.End);
        HashSet<BatchRef>? tips = null;
        foreach (HeldStream stream in file)
        {
            Sequence end = ends.GetValueOrDefault(stream.Header.Id);
#if PLANTED
            end = Planted.Is("hidden-batch-is-whole") ? stream.Slots.End : end;
#endif
            if (stream.Epoch.Value >= Committee.Epoch.Value || (tips ??= CredibleTips()).Contains(stream.Last.Reference))
            {
                yield return KeyValuePair.Create(stream.Header.Id, end < stream.Slots.End ? end : stream.Slots.End);
            }
        }
    }

    /// <summary>Leaves out as many outliers as the round can spare, the farthest in time first.</summary>
    public HeadRound WithoutOutliers() => Without(Heads.Where(IsOutlier).OrderByDescending(SkewOf));

    /// <summary>Leaves out as many of these heads as the round can spare.</summary>
    public HeadRound Without(IEnumerable<ListedHead> unwanted)
    {
        ListedHead[] spared = [.. unwanted.Take(Heads.Count - Committee.Size.Responsive)];
        return spared is [] ? this : new HeadRound(Committee, Heads.Except(spared));
    }

    private HashSet<BatchRef> CredibleTips() =>
    [
        .. Heads.SelectMany(one => one.Entries).Where(entry => !entry.End.IsFirst)
            .CountBy(entry => new BatchRef(entry.Id, entry.End.Preceding, entry.Tip))
            .Where(heads => heads.Value >= Committee.Size.OneCorrect).Select(heads => heads.Key),
    ];

    private bool IsOutlier(ListedHead one) =>
        SkewOf(one) > SkewMaxMs || one.Head.Streams > (2 * Credible(head => head.Streams)) + ExtraStreamsMax
        || CountOf(one.Head.Order) < Committee.Size.OneCorrect;

    private int CountOf(Digest? order) => Heads.Count(one => one.Head.Order == order);

    private long SkewOf(ListedHead one) => Math.Abs(one.Head.TimeMs - Credible(head => head.TimeMs));

    private T Credible<T>(Func<SignedHead, T> field) => Committee.Size.HighestCredible(Heads.Select(one => field(one.Head)))!;

    private CredibleStream Merge(IEnumerable<(SignedHead Head, HeadEntry Entry)> claims)
    {
        StreamHeader header = claims.First().Entry.Header;
        CommitteeSize size = Committee.Size;
        IEnumerable<Sequence> due = claims.Where(claim => !HasPurged(claim.Head)).Select(claim => claim.Entry.End)
            .Concat(Heads.Where(one => HasPurged(one.Head)).Select(_ => new Sequence(Sequence.MaxValue)));
        CredibleStream stream = new(
            header,
            size.HighestCredible(claims.Select(claim => claim.Entry.Floor)),
            size.HighestCredible(claims.Select(claim => claim.Entry.End)),
            size.HighestCredible(due));
        stream = stream with
        {
            DeletedSeconds = size.HighestCredible(claims.Where(claim => claim.Entry.Floor >= stream.Floor).Select(claim => claim.Head.DeletedSeconds)),
        };
#if PLANTED
        stream = Crypto.Planted.Is("head-of-one-liar-binds") ? stream with { Due = due.Max() } : stream;
        stream = Crypto.Planted.Is("head-of-one-liar-excuses") ? stream with { Floor = claims.Max(claim => claim.Entry.Floor) } : stream;
#endif
        return stream;

        bool HasPurged(SignedHead head) => IsPurged(header.Incarnation, head.PurgedUpTo);
    }
}
