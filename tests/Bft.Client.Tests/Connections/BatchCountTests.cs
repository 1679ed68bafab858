using Bft.Client.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Connections;

[Collection(SharedClusterTests.Name)]
public sealed class BatchCountTests(SharedCluster shared)
{
    [Fact]
    public async Task A_client_counts_the_batches_that_it_publishes_and_receives()
    {
        await using BftClient client = shared.Cluster.Connect();
        Topic topic = Clients.NewTopic();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);

        await publisher.PublishAsync(new Message(new byte[10]), Clients.Deadline);
        Assert.Equal(1, client.BatchesTransferred);

        await using Subscription subscription = await client.SubscribeAsync(topic);
        await subscription.ReadAsync(1);
        Assert.Equal(2, client.BatchesTransferred);
    }
}
