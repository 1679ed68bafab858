using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

public sealed class ListingMergeTests
{
    private static readonly StreamId Real = new(Sha256.Hash("real"u8));
    private static readonly StreamId Invented = new(Sha256.Hash("invented"u8));

    [Theory]
    [InlineData(4)]
    [InlineData(6)]
    [InlineData(10)]
    public void R9_liars_cannot_move_a_start_beyond_every_correct_witness_or_invent_a_stream(int witnesses)
    {
        (CommitteeSize size, Random random) = (new CommitteeSize(witnesses), new Random(witnesses));
        for (int round = 0; round < 2000; round++)
        {
            int answers = random.Next(size.Responsive, size.Count + 1);
            int[] correct = [.. Enumerable.Range(0, answers - size.FaultyMax).Select(_ => random.Next(100, 200))];
            IEnumerable<ListingFrame> lies = Enumerable.Range(0, size.FaultyMax).Select(_ =>
                Listing([.. Enumerable.Range(0, random.Next(6)).Select(_ => Stream(random.Next(2) == 0 ? Real : Invented, random.Next(1000)))]));

            StreamFigures merged = Assert.Single(ListingMerge.Streams(size, [.. lies, .. correct.Select(start => Listing([Stream(Real, start)]))]));

            Assert.Equal(Real, merged.Stream);
            Assert.InRange((int)merged.Start.Value, correct.Min(), correct.Max());
        }
    }

    [Theory]
    [InlineData("", false)] // It claims that there are no topics.
    [InlineData("a", true)] // Its page ends at once.
    [InlineData("a0 a1 a2", true)] // It fills its page with invented names.
    [InlineData("zz zz zz", true)]
    public void R9_a_liar_can_neither_hide_nor_add_a_topic_nor_stall_the_pages(string claimed, bool hasMore)
    {
        string[] real = [.. "bcdefghi".Select(letter => $"{letter}")];
        List<TopicInfo> listed = [];
        string? after = "";
        for (int pages = 0; after is not null; pages++)
        {
            Assert.True(pages < 3);
            string[] rest = [.. real.Where(name => string.CompareOrdinal(name, after) > 0)];
            ListingFrame honest = Page(rest.Take(3), rest.Length > 3, messages: 5);
            ListingFrame lie = Page(claimed.Split(' ', StringSplitOptions.RemoveEmptyEntries), hasMore, long.MaxValue);

            TopicPage page = ListingMerge.Topics(new CommitteeSize(4), [lie, honest, honest], new QueryFrame { Limit = 3 }, DateTimeOffset.UtcNow);
            listed.AddRange(page.Topics);
            after = page.Next;
        }

        Assert.Equal(real.Select(name => (name, 5L)), listed.Select(topic => (topic.Topic.Name, topic.Messages)));
    }

    private static ListingFrame Page(IEnumerable<string> names, bool hasMore, long messages) =>
        new([.. names.Select(name => new TopicFigures(new Topic(name), 1, 1, messages, 1, 1, false))], [], IsLast: true, hasMore);

    private static ListingFrame Listing(StreamFigures[] streams) => new([], streams, IsLast: true);

    private static StreamFigures Stream(StreamId id, int start) => new(id, default, new Sequence((ulong)start), new Sequence(1000), 0, 0, 0, false);
}
