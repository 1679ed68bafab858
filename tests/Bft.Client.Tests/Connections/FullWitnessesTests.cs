using Bft.Client.Tests.Support;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Connections;

public sealed class FullWitnessesTests
{
    private readonly FullWitnesses _full = new(enough: 2, timeout: 30);

    [Fact]
    public void It_is_over_when_enough_witnesses_refuse_for_long_enough()
    {
        _full.OnRefused(new WitnessIndex(0), "first", now: 0);
        Assert.Null(_full.WhyOver(1000));
        _full.OnRefused(new WitnessIndex(1), "second", now: 1000);
        _full.OnRefused(new WitnessIndex(1), "again", now: 1020);

        Assert.Null(_full.WhyOver(1029));
        Assert.Equal("again", _full.WhyOver(1030));
        _full.OnOpened(new WitnessIndex(0));
        Assert.Null(_full.WhyOver(2000));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Who_opens_more_than_a_key_may_have_is_told_and_the_others_go_on()
    {
        await using LocalCluster cluster = new();
        for (int index = 0; index < 4; index++)
        {
            await cluster.StartAsync(index, options => options with { Edge = options.Edge with { SessionsPerIdentityMax = 1 } });
        }

        await cluster.AllAckAsync();
        await using BftClient client = cluster.Connect();
        Publisher first = await client.OpenPublisherAsync(Clients.NewTopic());
        await first.PublishAsync(new Message("here"u8.ToArray()), Clients.Deadline);

        Publisher second = await client.OpenPublisherAsync(Clients.NewTopic());
        Subscription third = await client.SubscribeAsync(first.Topic);

        Task publishing = second.PublishAsync(new Message("there"u8.ToArray()), Clients.Deadline).AsTask();
        Task reading = third.GetAsyncEnumerator(Clients.Deadline).MoveNextAsync().AsTask();
        Assert.Matches("refuse further calls from this publisher: .*perKeyMax", (await Assert.ThrowsAsync<PublishRefusedException>(() => publishing)).Message);
        Assert.Matches("refuse further calls from this subscription: .*perKeyMax", (await Assert.ThrowsAsync<SubscriptionRefusedException>(() => reading)).Message);
        await first.PublishAsync(new Message("still here"u8.ToArray()), Clients.Deadline);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_hundred_topics_of_one_key_are_published_to_at_once()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        await using BftClient client = cluster.Connect();
        Topic[] topics = [.. Enumerable.Range(0, 100).Select(_ => Clients.NewTopic())];

        await Task.WhenAll(topics.Select(async topic =>
        {
            Publisher publisher = await client.OpenPublisherAsync(topic);
            await publisher.PublishAsync(new Message("here"u8.ToArray()), Clients.Deadline);
        }));
    }
}
