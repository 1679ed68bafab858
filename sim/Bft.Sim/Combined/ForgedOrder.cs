using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Sim;

/// <summary>Gives the batches of a forged file their positions: none, the true ones, or those of cuts that are signed for it.</summary>
/// <param name="cluster">The run.</param>
/// <param name="topic">The topic.</param>
/// <param name="steps">Takes what was done.</param>
internal sealed class ForgedOrder(SimulatedCluster cluster, Topic topic, List<string> steps)
{
    private readonly Hoard _hoard = cluster.Combined!.Hoard;

    /// <summary>Returns the batches as the file has them. Those that no cut has are left out.</summary>
    public List<(ReceivedBatch Batch, Placement? Placement)> Place(List<ReceivedBatch> batches, ref Lot lot)
    {
        if (topic == cluster.Combined!.HostileTopic && _hoard.OwnersOrders is [_, ..] orders && lot.Below(4) > 0)
        {
            int place = lot.Below(orders.Count);
            steps.Add($"the owner's order {place + 1} of {orders.Count}");
            CharterChain own = new(orders[place], cluster.Scheme);
            return Place(batches, own, [Sign(own.Genesis, batches)]);
        }

        if (topic == cluster.Combined.HonestTopic && _hoard.Chain is { } chain && lot.Below(5) > 0)
        {
            return Place(batches, chain, chain.Replacements is [var last, ..] && lot.Below(2) == 0
                ? Rewrite(batches, chain, last.Cut)
                : [.. _hoard.Cuts]);
        }

        steps.Add("no order");
        return batches.ConvertAll(batch => (batch, (Placement?)null));
    }

    private static List<(ReceivedBatch Batch, Placement? Placement)> Place(List<ReceivedBatch> batches, CharterChain chain, List<VotedCut> cuts)
    {
        List<(ReceivedBatch, Placement?)> placed = [];
        List<VotedCut> empty = [];
        foreach (VotedCut cut in cuts)
        {
            int before = placed.Count;
            foreach ((ReceivedBatch batch, long? position) in batches.Select(one => (one, cut.Cut.PositionOf(one.Batch.Reference.Slot)))
                .Where(one => one.Item2 is not null).OrderBy(one => one.Item2))
            {
                placed.Add((batch, new Placement(chain, cut, position!.Value) { EmptyCuts = empty }));
            }

            empty = placed.Count > before ? [] : [.. empty, cut];
        }

        return placed;
    }

    /// <summary>O10: the first orderers sign one cut in place of all theirs, and the true cuts of their successors follow.</summary>
    private List<VotedCut> Rewrite(List<ReceivedBatch> batches, CharterChain chain, Cut last)
    {
        steps.Add("a cut that former orderers have signed again");
        VotedCut[] former = [.. _hoard.Cuts.Where(cut => cut.Cut.Height < last.Height)];
        List<ReceivedBatch> early = batches.FindAll(batch => former.Any(cut => cut.Cut.PositionOf(batch.Batch.Reference.Slot) is not null));
        return [Sign(chain.Genesis, early), .. _hoard.Cuts.Where(cut => cut.Cut.Height > last.Height)];
    }

    /// <summary>Signs a first cut in which the publishers come one after the other, the latest first.</summary>
    private VotedCut Sign(OrderGenesis genesis, List<ReceivedBatch> batches)
    {
        SlotRun[] runs =
        [
            .. batches.GroupBy(one => one.Range.Header.Publisher).Reverse().SelectMany(own => own.GroupBy(one => one.Range.Header))
                .Select(stream => new SlotRun(stream.Key, stream.First().Batch.Sequence, stream.Last().Batch.Sequence.Following)),
        ];
        Cut cut = new Frontier(genesis.Id).Extend(runs, 0, null).Cut!;
        CharterChain first = new(genesis, cluster.Scheme);
        OrderVote vote = new(OrderVoteKind.Commit, 0, 0, cut.Height, cut.Digest);
        return new VotedCut(cut, new OrderVotes(vote, [.. genesis.Charter.Orderers.Select(key => first.Sign(vote, _hoard.SignerOf(key)!).Signatures[0])]));
    }
}
