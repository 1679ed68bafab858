using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>The shares and stalled orders that f + 1 witnesses report, so that one liar can neither raise nor hide a warning.</summary>
internal sealed class StatusConsensus
{
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(200);

    public StatusConsensus(IEnumerable<StatusFrame?> answers, CommitteeSize size)
    {
        StatusFrame[] reports = [.. answers.OfType<StatusFrame>()];
        Shares =
        [
            .. reports.SelectMany(report => report.Shares.DistinctBy(use => use.Id)).GroupBy(use => use.Id)
                .Where(claims => claims.Count() >= size.OneCorrect)
                .Select(claims => claims.First() with
                {
                    UsedBytes = size.HighestCredible(claims.Select(use => use.UsedBytes)),
                    LimitBytes = size.LowestCredible(claims.Select(use => use.LimitBytes)),
                })
                .OrderByDescending(use => use.Ratio),
        ];
        StalledOrders =
        [
            .. reports.SelectMany(report => report.StalledOrders.DistinctBy(order => order.Topic)).GroupBy(order => order.Topic)
                .Where(claims => claims.Count() >= size.OneCorrect)
                .Select(claims => new StalledOrder(claims.Key, size.HighestCredible(claims.Select(order => order.Seconds))))
                .OrderByDescending(order => order.Seconds),
        ];
    }

    /// <summary>The fullest comes first.</summary>
    public IReadOnlyList<ShareUse> Shares { get; }

    /// <summary>The longest stall comes first.</summary>
    public IReadOnlyList<StalledOrder> StalledOrders { get; }

    /// <summary>Asks the witnesses, and does not wait for the last f of them.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static Task<StatusConsensus> AskAsync(BftClient client, CancellationToken cancellationToken) =>
        client.Committees.AskAsync(async view =>
        {
            List<WitnessAnswer<StatusFrame>> answers = await QuorumCalls
                .AskAsync(view.Connections, view.Committee.Size, AskOneAsync, Grace, cancellationToken).ConfigureAwait(false);
            return new StatusConsensus(answers.Select(answer => answer.Value), view.Committee.Size);

            async Task<WitnessAnswer<StatusFrame>> AskOneAsync(WitnessConnection connection, CancellationToken enough)
            {
                WitnessHealth health = await WitnessHealth.AskAsync(connection, view.Session, enough, isBrief: true).ConfigureAwait(false);
                return new WitnessAnswer<StatusFrame>(health.Witness, health.Status, health.Problem, health.IsRefusal);
            }
        });
}
