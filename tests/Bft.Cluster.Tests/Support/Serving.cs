using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cluster.Tests.Support;

internal static class Serving
{
    /// <summary>An honest publisher and an honest reader are served as ever, this witness taking part in both.</summary>
    public static async Task AssertServesAsync(this ProcessCluster cluster, int witness)
    {
        Assert.False(cluster[witness].HasExited, $"The witness ended: {cluster[witness]}");
        Topic topic = ProcessCluster.NewTopic();
        await using BftClient client = cluster.Connect("reader");
        await using Publisher publisher = await client.OpenPublisherAsync(topic, cancellationToken: ProcessCluster.Deadline);
        await publisher.PublishAsync(new Message("honest"u8.ToArray()), ProcessCluster.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic, cancellationToken: ProcessCluster.Deadline);
        await foreach (Delivery delivery in subscription.WithCancellation(ProcessCluster.Deadline))
        {
            Assert.Equal("honest"u8, delivery.Message.Payload.Span);
            break;
        }

        using RawClient raw = new(cluster, witness);
        Assert.Equal(Sequence.Zero, (await raw.FirstBodyAsync(topic)).Slot.Sequence);
    }
}
