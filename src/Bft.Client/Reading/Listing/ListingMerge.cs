using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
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
#if PLANTED
            .Where(claims => claims.Count() >= (Crypto.Planted.Is("listing-trusts-one-witness") ? 1 : size.OneCorrect))
#else
            .Where(claims => claims.Count() >= size.OneCorrect)
#endif
            .Select(claims => new StreamFigures(
                claims.Key.Stream,
                claims.Key.Publisher,
#if PLANTED
                Crypto.Planted.Is("start-trusts-one-listing") ? claims.Max(claim => claim.Start) :
#endif
                size.HighestCredible(claims.Select(claim => claim.Start)),
                size.HighestCredible(claims.Select(claim => claim.End)),
                size.HighestCredible(claims.Select(claim => claim.Messages)),
                size.LowestCredible(claims.Select(claim => claim.FirstAge)),
                size.LowestCredible(claims.Select(claim => claim.LastAge)),
                size.HighestCredible(claims.Select(claim => claim.IsEstimate)))
            {
                Bytes = size.HighestCredible(claims.Select(claim => claim.Bytes)),
            }),
    ];

    /// <summary>Tells whether a witness lists more than the merged figures have, so that the end must be searched for.</summary>
    public static bool IsDisputed(IReadOnlyList<ListingFrame> answers, IEnumerable<StreamFigures> merged)
    {
        Dictionary<StreamId, Sequence> ends = merged.DistinctBy(stream => stream.Stream).ToDictionary(stream => stream.Stream, stream => stream.End);
        return answers.SelectMany(answer => answer.Streams).Any(claim => claim.End > ends.GetValueOrDefault(claim.Stream));
    }

    /// <summary>Extends figures that stop short of a confirmed end. Each missing batch is estimated as one message.</summary>
    /// <param name="merged">The figures.</param>
    /// <param name="from">The reader's positions.</param>
    /// <param name="end">The end.</param>
    public static StreamFigures[] Reaching(IEnumerable<StreamFigures> merged, Cursor from, Cursor end)
    {
        OrderedDictionary<StreamId, StreamFigures> streams = new(
            merged.DistinctBy(stream => stream.Stream).Select(stream => KeyValuePair.Create(stream.Stream, stream)));
        foreach ((StreamId id, CursorPosition last) in end.Positions)
        {
            if (streams.GetValueOrDefault(id) is var stream && stream.End < last.Next)
            {
                Sequence start = new(Math.Clamp(from.PositionOf(id).Next.Value, stream.Start.Value, last.Next.Value));
                long missing = (long)(last.Next.Value - Math.Max(start.Value, stream.End.Value));
                streams[id] = stream with { Stream = id, Start = start, End = last.Next, Messages = stream.Messages + missing, IsEstimate = true };
            }
        }

        return [.. streams.Values];
    }

    public static DateTimeOffset TimeOf(long ageMs, DateTimeOffset now) =>
        DateTimeOffset.FromUnixTimeMilliseconds(Math.Max(0, now.ToUnixTimeMilliseconds() - ageMs));
}
