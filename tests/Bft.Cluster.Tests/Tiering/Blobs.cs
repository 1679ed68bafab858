using System.Runtime.InteropServices;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>A topic of large random messages, each of which can be made again from its number.</summary>
internal sealed class Blobs(ProcessCluster cluster)
{
    private const int PerMiB = 4;
    private const int PayloadBytes = (1 << 20) / PerMiB;

    private int _count;

    private static ReadOnlySpan<byte> Marker => "message number "u8;

    public Topic Topic { get; } = ProcessCluster.NewTopic();

    public int SentMiB => _count / PerMiB;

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

    /// <summary>Reads everything from this witness alone and compares each byte. A client would fail over to another.</summary>
    public async Task AssertServedByAsync(int witness)
    {
        await Levels.ReachedAsync(cluster, witness);
        using RawClient raw = new(cluster, witness);
        using RawCall<ISubscribeRequest, ISubscribeReply> call = await raw.SubscribeAsync(Topic);
        HashSet<int> seen = [];
        while (seen.Count < _count)
        {
            ReadOnlyMemory<byte> rest = (await call.NextAsync<BodyFrame>()).Body;
            while (rest.Span.IndexOf(Marker) is >= 0 and int start)
            {
                int number = BitConverter.ToInt32(rest.Span[(start + Marker.Length)..]);
                Assert.True(rest.Span.Slice(start, PayloadBytes).SequenceEqual(Payload(number)), $"Message {number} differs.");
                Assert.True(seen.Add(number), $"Message {number} came twice.");
                rest = rest[(start + PayloadBytes)..];
            }
        }
    }

    /// <summary>Reads the first messages as a client does, in order, starting at this witness.</summary>
    public async Task ReadAsync(int witness, int count)
    {
        await using BftClient client = cluster.Connect("reader");
        await using Subscription subscription = await client.SubscribeAsync(
            Topic, new SubscriptionOptions { FirstServing = new WitnessIndex(witness) }, ProcessCluster.Deadline);
        using CancellationTokenSource silence = new(ProcessCluster.Patience);
        int number = 0;
        await foreach (Delivery delivery in subscription.WithCancellation(silence.Token))
        {
            Assert.True(delivery.Message.Payload.Span.SequenceEqual(Payload(number)), $"Message {number} differs.");
            silence.CancelAfter(ProcessCluster.Patience);
            if (++number == count)
            {
                break;
            }
        }
    }

    private static byte[] Payload(int number)
    {
        // The seeded Random is too slow for gigabytes.
        ulong[] words = new ulong[PayloadBytes / sizeof(ulong)];
        ulong state = (ulong)number + 1;
        for (int i = 0; i < words.Length; i++)
        {
            words[i] = state = unchecked((state * 6364136223846793005) + 1442695040888963407);
        }

        return [.. Marker, .. BitConverter.GetBytes(number), .. MemoryMarshal.AsBytes(words.AsSpan())[(Marker.Length + sizeof(int))..]];
    }
}
