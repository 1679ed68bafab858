using Bft.Cli.Dashboard;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests.Dashboard;

/// <summary>Which topics the overview lists, and which batches a search reads.</summary>
public sealed class ListingTests
{
    [Fact]
    public void Hidden_topics_take_no_room_on_a_page()
    {
        string[] own = ["$bft/directory", "$bft/order/a", "$bft/parked/a", "dead/a", "gateway-status/a", "gateway/a", "group/a", "inbox/a", "keys"];
        string[] others = ["keys2", .. Enumerable.Range(10, 30).Select(number => $"t{number}")];
        TopicPage listed = new([.. own.Concat(others).Select(name => new TopicInfo(new Topic(name), 1, 1, 1, 1, default, false))], null);

        TopicPage page = TopicListing.FirstPageOf(listed, hidesOwn: true);

        Assert.Equal(others[..TopicListing.PageLength], page.Topics.Select(one => one.Topic.Name));
        Assert.Equal(others[TopicListing.PageLength - 1], page.Next);
    }

    [Fact]
    public void A_step_takes_the_newest_batches_and_gives_a_long_stream_what_a_short_one_leaves()
    {
        UnreadRange longer = new(StreamOf(1), 0, 1000, MessagesPerBatch: 10);
        UnreadRange shorter = new(StreamOf(2), 5, 15, MessagesPerBatch: 1);

        Assert.Equal([shorter, longer with { From = 991 }], UnreadRange.NewestOf([longer, shorter], messages: 100));
    }

    [Fact]
    public void Steps_that_are_cut_short_read_every_batch_once()
    {
        UnreadRange[] unread = [new(StreamOf(1), 3, 40, 2), new(StreamOf(2), 0, 7, 50)];
        HashSet<(StreamId, ulong)> read = [];
        while (unread.Length > 0)
        {
            UnreadRange part = UnreadRange.NewestOf(unread, messages: 20)[0];
            Assert.True(read.Add((part.Stream, part.From)));
            unread = [.. unread.SelectMany(range => range.Stream == part.Stream ? range.Without(part.From, part.From + 1) : [range])];
        }

        Assert.Equal(37 + 7, read.Count);
    }

    private static StreamId StreamOf(byte seed) => new(Sha256.Hash([seed]));
}
