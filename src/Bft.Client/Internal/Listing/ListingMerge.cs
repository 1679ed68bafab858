using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>R9: merges the listings of at least n − f witnesses, so that f of them can neither invent nor inflate anything.</summary>
internal static class ListingMerge
{
    /// <summary>Returns the topics that f + 1 witnesses list, as far as the pages of enough witnesses reach.</summary>
    public static TopicPage Topics(CommitteeSize size, IReadOnlyList<ListingFrame> answers, QueryFrame query, DateTimeOffset now)
    {
        // A complete list reaches beyond every name. The ends of f short pages are ignored, so liars cannot stall paging.
        (bool isComplete, Topic end) = size.LowestCredible(answers.Select(answer =>
            answer is { HasMoreTopics: true, Topics: [.., var last] } ? (false, last.Topic) : (true, default(Topic))));
        TopicInfo[] topics =
        [
            .. answers.SelectMany(answer => answer.Topics.DistinctBy(topic => topic.Topic))
                .GroupBy(topic => topic.Topic)
                .Where(claims => claims.Count() >= size.OneCorrect && (isComplete || claims.Key <= end))
                .OrderBy(claims => claims.Key)
                .Select(claims => new TopicInfo(
                    claims.Key,
                    size.HighestCredible(claims.Select(claim => claim.Publishers)),
                    size.HighestCredible(claims.Select(claim => claim.Streams)),
                    size.HighestCredible(claims.Select(claim => claim.Messages)),
                    size.HighestCredible(claims.Select(claim => claim.Bytes)),
                    TimeOf(size.LowestCredible(claims.Select(claim => claim.AgeMs)), now),
                    size.HighestCredible(claims.Select(claim => claim.IsEstimate)))),
        ];
        return topics.Length > query.Limit
            ? new TopicPage(topics[..query.Limit], topics[query.Limit - 1].Topic.Name)
            : new TopicPage(topics, isComplete ? null : end.Name);
    }

    /// <summary>Returns the streams that f + 1 witnesses list. A correct witness has named each start and end, or a higher one.</summary>
    public static StreamFigures[] Streams(CommitteeSize size, IReadOnlyList<ListingFrame> answers) =>
    [
        .. answers.SelectMany(answer => answer.Streams.DistinctBy(stream => stream.Stream))
            .GroupBy(stream => (stream.Stream, stream.Publisher))
            .Where(claims => claims.Count() >= size.OneCorrect)
            .Select(claims => new StreamFigures(
                claims.Key.Stream,
                claims.Key.Publisher,
                size.HighestCredible(claims.Select(claim => claim.Start)),
                size.HighestCredible(claims.Select(claim => claim.End)),
                size.HighestCredible(claims.Select(claim => claim.Messages)),
                size.LowestCredible(claims.Select(claim => claim.FirstAge)),
                size.LowestCredible(claims.Select(claim => claim.LastAge)),
                size.HighestCredible(claims.Select(claim => claim.IsEstimate)))),
    ];

    public static DateTimeOffset TimeOf(long ageMs, DateTimeOffset now) =>
        DateTimeOffset.FromUnixTimeMilliseconds(Math.Max(0, now.ToUnixTimeMilliseconds() - ageMs));
}
