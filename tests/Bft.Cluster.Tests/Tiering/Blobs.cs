using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>A topic of large random messages, each of which can be made again from its number.</summary>
internal sealed class Blobs(ProcessCluster cluster)
{
    private const int PerMiB = 4;

    private int _count;

    public Topic Topic { get; } = ProcessCluster.NewTopic();

    public async Task PublishAsync(int mebibytes)
    {
        await using BftClient client = cluster.Connect("publisher");
        await using Publisher publisher = await client.OpenPublisherAsync(Topic, cancellationToken: ProcessCluster.Deadline);
        for (int end = _count + (mebibytes * PerMiB); _count < end; _count++)
        {
            await publisher.SendAsync(new Message(Payload(_count)), ProcessCluster.Deadline);
        }

        await publisher.FlushAsync(ProcessCluster.Deadline);
    }

    /// <summary>Reads everything and compares each byte. The other witnesses are stopped first, so that they cannot help.</summary>
    public async Task AssertServedByAsync(int witness)
    {
        await Levels.ReachedAsync(cluster, witness);
        await cluster.KillAsync([.. Enumerable.Range(0, ProcessCluster.Count).Where(other => other != witness)]);
        await ReadAsync(witness, _count);
    }

    /// <summary>Reads from the start, which waits for the store.</summary>
    public async Task ReadAsync(int witness, int count, CancellationToken cancellationToken = default)
    {
        await using BftClient client = cluster.Connect("reader");
        await using Subscription subscription = await client.SubscribeAsync(
            Topic, new SubscriptionOptions { FirstServing = new WitnessIndex(witness) }, cancellationToken);
        await using IAsyncEnumerator<Delivery> deliveries = subscription.GetAsyncEnumerator(cancellationToken);
        for (int number = 0; number < count; number++)
        {
            Assert.True(await deliveries.MoveNextAsync().AsTask().WaitAsync(ProcessCluster.Patience, CancellationToken.None));
            Assert.True(deliveries.Current.Message.Payload.Span.SequenceEqual(Payload(number)), $"Message {number} differs.");
        }
    }

    private static byte[] Payload(int number)
    {
        // The seeded Random is too slow for gigabytes.
        ulong[] words = new ulong[(1 << 20) / PerMiB / sizeof(ulong)];
        ulong state = (ulong)number + 1;
        for (int i = 0; i < words.Length; i++)
        {
            words[i] = state = unchecked((state * 6364136223846793005) + 1442695040888963407);
        }

        return System.Runtime.InteropServices.MemoryMarshal.AsBytes(words.AsSpan()).ToArray();
    }
}
