using System.Security.Cryptography;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Demo;

/// <summary>What one of the demo's subscribers has received and verified.</summary>
/// <param name="Name">The subscriber.</param>
/// <param name="Count">The number of messages.</param>
/// <param name="Digest">The SHA-256 of all payloads, in the order of their delivery.</param>
internal sealed record DemoReceiver(string Name, long Count, string Digest)
{
    /// <summary>Reads whole batches until the expected number of messages has come.</summary>
    public static async Task<DemoReceiver> ReadAsync(DemoCluster demo, string name, Topic topic, long expected, CancellationToken cancellationToken)
    {
        using IncrementalHash digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        long count = 0;
        await using Subscription subscription = await demo.Connect(name).SubscribeAsync(topic, cancellationToken: cancellationToken);
        await foreach (Delivery delivery in subscription.WithCancellation(cancellationToken))
        {
            digest.AppendData(delivery.Message.Payload.Span);
            if (++count >= expected && delivery.Position == delivery.Batch.LastPosition)
            {
                break;
            }
        }

        return new DemoReceiver(name, count, Convert.ToHexStringLower(digest.GetCurrentHash()));
    }
}
