using System.Collections.Concurrent;
using System.Text;
using Bft.Client.Tests.Support;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Publishing;

public sealed class RetirementTests
{
    private const int Live = 2;

    [Fact]
    public async Task P6_a_retired_incarnation_is_followed_by_a_new_one_that_marks_what_it_repeats()
    {
        await using LocalCluster cluster = new();
        for (int index = 0; index < 4; index++)
        {
            await cluster.StartAsync(index, options => options with { Limits = options.Limits with { LiveIncarnationsMax = Live } });
        }

        using TemporaryFolder data = new();
        ConcurrentQueue<IncarnationOpened> opened = [];
        Topic topic = Clients.NewTopic();
        await using BftClient client = cluster.Connect(data: data.Path, onNotice: notice => Remember(notice, opened));
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        await PublishAsync(publisher, "first");
        Incarnation first = publisher.Stream!.Incarnation;

        // W11: as many later ones as may live push it out.
        for (int run = 0; run < Live; run++)
        {
            await using BftClient other = cluster.Connect();
            await using Publisher newcomer = await other.OpenPublisherAsync(topic, new() { KeepJournal = false, ReuseStreams = false });
            await PublishAsync(newcomer, $"other {run}");
        }

        await PublishAsync(publisher, "again");
        await PublishAsync(publisher, "and on");

        Assert.True(publisher.Stream!.Incarnation > first);
        Assert.Contains("Retired", opened.Last().Why, StringComparison.Ordinal);
        Assert.Equal(2, opened.Count);
        await using BftClient reader = cluster.Connect(cluster.Reader);
        await using Subscription subscription = await reader.SubscribeAsync(topic);
        List<(string Text, bool IsPossibleRepeat)> read = [];
        await foreach (Delivery delivery in subscription.WithCancellation(Clients.Deadline))
        {
            read.Add((Encoding.UTF8.GetString(delivery.Message.Payload.Span), delivery.IsPossibleRepeat));
            if (read.Count == Live + 3)
            {
                break;
            }
        }

        Assert.Equal(["again"], read.Where(one => one.IsPossibleRepeat).Select(one => one.Text));
        Assert.Equal(["first", "again", "and on"], read.Select(one => one.Text).Where(text => !text.StartsWith("other", StringComparison.Ordinal)));
    }

    private static void Remember(ClientNotice notice, ConcurrentQueue<IncarnationOpened> opened)
    {
        if (notice is IncarnationOpened one)
        {
            opened.Enqueue(one);
        }
    }

    private static async Task PublishAsync(Publisher publisher, string text) => await publisher.PublishAsync(new Message(Encoding.UTF8.GetBytes(text)), Clients.Deadline);
}
