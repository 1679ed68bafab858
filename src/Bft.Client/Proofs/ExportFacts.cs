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

    private bool StartsLate => Streams.Any(stream => stream.First > FloorOf(stream.Header))
        || OutsideLinks.Any(link => link.Sequence >= FloorOf(link.Target) && !Chain.HasClosed(link.Target.Incarnation));

    /// <summary>Applies the table of docs/design/wire.md, which the TypeScript package follows row by row.</summary>
    public ProofVerdict Judge()
    {
        (PartialReason Reason, bool Applies)[] table =
        [
            (PartialReason.NoHeads, Heads is null),
            (PartialReason.LateStart, StartsLate),
            (PartialReason.Unconfirmed, Heads is { Unconfirmed: [_, ..] }),
            (PartialReason.Disputed, Heads is { Dissenters: [_, ..] }),
            (PartialReason.Retired, Heads is { IsRetired: true }),
            (PartialReason.Purged, Heads is { PurgedUpTo: > 0 }),
            (PartialReason.Deleted, Heads is { Deleted: [_, ..], AreDeletionsPromised: false }),
            (PartialReason.NoOrder, HasUnconfirmedOrder && Order is null && Topic != ClusterDirectory.Topic),
            (PartialReason.OtherOrders, HasUnconfirmedOrder && Order is not null),
            (PartialReason.MissingPositions, Order is { MissingBatches: > 0 } && !HasLost),
            (PartialReason.FormerOrderers, Order is { RestsOnFormerOrderers: true }),
        ];
        PartialReason[] reasons = [.. table.Where(row => row.Applies).Select(row => row.Reason)];
        return reasons is []
            ? new ProofVerdict(VerdictKind.Whole, DescribeWhole(Heads!)) { AsOf = Heads!.AsOf }
            : new ProofVerdict(VerdictKind.Partial, DescribePartial(reasons)) { AsOf = Heads?.AsOf, Reasons = reasons };
    }

    private Sequence FloorOf(StreamHeader stream) => Heads?.Rounds.FloorOf(stream) ?? Sequence.Zero;

    private string DescribeWhole(ExportCompleteness heads)
    {
        string since = IsRestored ? " since the cluster's restore from backups," : "";
        string apart = heads.Deleted is [] ? "" : $", apart from messages older than {ProofWords.Age(heads.Promise!.Age!.Value)}";
        return $"The file is the whole topic {ProofWords.Name(Topic)}{since} as of {ProofWords.Time(heads.AsOf)}{apart}.";
    }

    private string DescribePartial(PartialReason[] reasons)
    {
        string asOf = Heads is null ? "" : $" as of {ProofWords.Time(Heads.AsOf)}";
        string why = string.Join("; ", reasons.Select(reason => reason.Description));
        return $"The file is a partial export of the topic {ProofWords.Name(Topic)}{asOf}: {why}.";
    }
}
