using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Compatibility.Tests;

/// <summary>A copy of a delivery, which stays valid when the subscription moves on.</summary>
internal sealed record Received(string Message, string Stream, bool IsRedelivery, bool IsPossibleRepeat)
{
    /// <summary>Subscribes and returns the first messages. It commits nothing.</summary>
    public static async Task<List<Received>> ReadAsync(
        BftClient client, Topic topic, int count, SubscriptionOptions? options, CancellationToken cancellationToken)
    {
        List<Received> received = [];
        await using Subscription subscription = await client.SubscribeAsync(topic, options, cancellationToken);
        await foreach (Delivery delivery in subscription.WithCancellation(cancellationToken))
        {
            Assert.Equal(DecodeError.None, delivery.Error);
            string message = FixtureMessages.Describe(delivery.Message);
            received.Add(new Received(message, delivery.Stream.ToString(), delivery.IsRedelivery, delivery.IsPossibleRepeat));
            if (received.Count == count)
            {
                break;
            }
        }

        return received;
    }
}
