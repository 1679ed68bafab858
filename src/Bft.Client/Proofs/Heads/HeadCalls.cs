using System.Security.Cryptography;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>H1: asks the present members for their heads.</summary>
internal sealed class HeadCalls(CommitteeTracker committees)
{
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);

    /// <summary>A slow witness gets this long if its head could replace a strange one.</summary>
    private static readonly TimeSpan LongGrace = TimeSpan.FromSeconds(3);

    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses sent a valid head.</exception>
    public async Task<HeadRound> GetRoundAsync(Topic topic, CancellationToken cancellationToken)
    {
        HeadRound round = await GetRoundAsync(topic, Grace, cancellationToken).ConfigureAwait(false);
        return round.HasOutlier ? await GetRoundAsync(topic, LongGrace, cancellationToken).ConfigureAwait(false) : round;
    }

    /// <summary>H3: returns the f + 1 earliest heads that name a batch, and the chain that verifies them.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses store it.</exception>
    public Task<(StreamHead[] Heads, Committee Committee)> GetTimestampAsync(BatchStatement batch, CancellationToken cancellationToken) =>
        committees.AskAsync(async view =>
        {
            QueryFrame query = QueryFor(batch.Header.Topic) with { HeadStream = batch.Header.Id };
            StreamHead[] heads = await CallsOf(view).AskForHeadsAsync(query, Verify, TimeSpan.Zero, cancellationToken).ConfigureAwait(false);
            IEnumerable<StreamHead> earliest = heads.OrderBy(one => one.Head.TimeMs).Take(view.Committee.Size.OneCorrect);
            return (earliest.OrderBy(one => one.Head.Witness).ToArray(), view.Committee);

            StreamHead? Verify(WitnessIndex witness, ListingFrame answer) =>
                StreamHead.Parse(answer.Head.Span) is { } one && one.Names(batch.Reference)
                && ListedHead.Answers(one.Head, query, view.Committee, witness, Ed25519.Instance) ? one : null;
        });

    private static QueryFrame QueryFor(Topic topic) => ListedHead.QueryFor(topic, new Digest(RandomNumberGenerator.GetBytes(Digest.Length)));

    private static ListingCalls CallsOf(CommitteeView view) => new(view.Connections, view.Session, view.Committee.Size);

    private Task<HeadRound> GetRoundAsync(Topic topic, TimeSpan grace, CancellationToken cancellationToken) =>
        committees.AskAsync(async view =>
        {
            QueryFrame query = QueryFor(topic);
            ListedHead[] heads = await CallsOf(view).AskForHeadsAsync(query, Verify, grace, cancellationToken).ConfigureAwait(false);
            return new HeadRound(view.Committee, heads).WithoutOutliers();

            ListedHead? Verify(WitnessIndex witness, ListingFrame answer) =>
                ListedHead.Verify(answer, query, view.Committee, witness, Ed25519.Instance);
        });
}
