using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>H4: all that the verdict on a genuine export depends on. Its writer and its reader both collect this.</summary>
/// <param name="Topic">The topic.</param>
/// <param name="Chain">The newest committee that the verifier or the file knows.</param>
/// <param name="Streams">What the file has of each stream.</param>
/// <param name="OutsideLinks">The links to batches that it does not have.</param>
/// <param name="Heads">What its heads say, if it has any.</param>
/// <param name="Order">Its order, if it has one.</param>
internal sealed record ExportFacts(
    Topic Topic, Committee Chain, IReadOnlyList<HeldStream> Streams, IReadOnlyList<ExportedLink> OutsideLinks,
    ExportCompleteness? Heads, ExportedOrder? Order)
{
    /// <summary>O12: whether the heads say that the topic has never had another order than the file's, or than none.</summary>
    public bool IsOrderConfirmed =>
#if PLANTED
        (Crypto.Planted.Is("export-needs-no-order") && Order is null) ||
#endif
        Heads?.Order == (Order?.Order.Id ?? SignedHead.NoOrder);

    private bool HasUnconfirmedOrder => Heads is not null && Streams is [_, ..] && !IsOrderConfirmed;

    private bool IsRestored => Chain.Restores is [_, ..];

    private bool HasLost => IsRestored || Heads is { PurgedUpTo: > 0 } or { Deleted: [_, ..] };

    private bool HasLateHeads =>
#if PLANTED
        !Crypto.Planted.Is("old-heads-date-a-file") &&
#endif
        Heads?.Span.TotalMilliseconds > HeadRound.SpanMaxMs;

    private bool LacksPositions => Heads is not null && Order is { FirstBatch: > 0 } or { MissingBatches: > 0 };

    private bool StartsLate => Streams.Any(stream => stream.First > FloorOf(stream.Header))
        || OutsideLinks.Any(link => link.Sequence >= FloorOf(link.Target) && !Chain.HasClosed(link.Target.Incarnation));

    /// <summary>Applies the table of docs/design/wire.md, which the TypeScript package follows row by row.</summary>
    /// <param name="cluster">It names the orderers. Without it they appear with their keys.</param>
    public ProofVerdict Judge(ClusterFile? cluster = null)
    {
        (PartialReason Reason, bool Applies)[] table =
        [
            (PartialReason.NoHeads, Heads is null),
            (PartialReason.LateStart, StartsLate),
            (PartialReason.Unconfirmed, Heads is { Unconfirmed: [_, ..] }),
            (PartialReason.Disputed, Heads is { Dissenters: [_, ..] }),
            (PartialReason.TimesDiffer, HasLateHeads),
            (PartialReason.Retired, Heads is { IsRetired: true }),
            (PartialReason.Purged, Heads is { PurgedUpTo: > 0 }),
            (PartialReason.Deleted, Heads is { Deleted: [_, ..], AreDeletionsPromised: false }),
            (PartialReason.NoOrder, HasUnconfirmedOrder && Order is null && Topic != ClusterDirectory.Topic),
            (PartialReason.OtherOrders, HasUnconfirmedOrder && Order is not null),
            (PartialReason.MissingPositions, LacksPositions && !HasLost),
            (PartialReason.FormerOrderers, Order is { RestsOnFormerOrderers: true }),
        ];
        PartialReason[] reasons = [.. table.Where(row => row.Applies).Select(row => row.Reason)];
        return reasons is []
            ? new ProofVerdict(VerdictKind.Whole, DescribeWhole(Heads!, cluster)) { AsOf = Heads!.AsOf }
            : new ProofVerdict(VerdictKind.Partial, DescribePartial(reasons)) { AsOf = Heads?.AsOf, Reasons = reasons };
    }

    private Sequence FloorOf(StreamHeader stream) => Heads?.Rounds.FloorOf(stream) ?? Sequence.Zero;

    private string DescribeWhole(ExportCompleteness heads, ClusterFile? cluster)
    {
        string latest = ProofWords.Time(heads.ExistedBy);
        string since = IsRestored ? " since the cluster's restore from backups," : "";
        string apart = heads.Deleted is [] ? ""
            : $", apart from messages that were older than {ProofWords.Age(heads.Promise!.Age!.Value)} at {latest}";
        string line = $"The file is the whole topic {ProofWords.Name(Topic)}{since} as of {ProofWords.Time(heads.AsOf)}{apart}.";
        if (heads.Span.TotalMilliseconds > HeadRound.SkewMaxMs)
        {
            line += $" It may also have later messages, up to {latest}.";
        }

        // O10: a quorum of any charter can sign a second list, so the reader must know whose word this one is.
        if (Order is not null)
        {
            IEnumerable<string> names = Order.Charters[^1].Select(key => ProofWords.Name(key, cluster));
            line += $" Its order rests on {string.Join(", ", names)}.";
        }

        return line;
    }

    private string DescribePartial(PartialReason[] reasons)
    {
        string asOf = Heads is null ? "" : $" as of {ProofWords.Time(Heads.AsOf)}";
        string why = string.Join("; ", reasons.Select(reason => reason.Description));
        return $"The file is a partial export of the topic {ProofWords.Name(Topic)}{asOf}: {why}.";
    }
}
