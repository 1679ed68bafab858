using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class FeedReaderTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_reader_that_falls_behind_while_the_feed_is_inside_a_batch_gets_all_of_it()
    {
        Topic topic = new("inside-a-batch");
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        await using (Publisher publisher = await bus.Client.OpenPublisherAsync(topic))
        {
            await (await publisher.SendManyAsync(Enumerable.Repeat(TestMessages.Of("", "x"), 10_000).ToArray())).Certified;
        }

        using Monitoring monitoring = new(NullLogger.Instance);
        using CancellationTokenSource stop = new(TimeSpan.FromMinutes(2));
        GatewayOptions options = new() { Topics = [topic], Log = TextWriter.Null };
        await using NoOwnTopic own = new(NullLogger.Instance);
        using RunLifetime lifetime = new(options.Time, stop.Token);
        await using ServiceProvider parts = RunParts.Build(bus, options, monitoring, new Access(options, monitoring.Log), own, lifetime);
        TopicFeed feed = new(
            parts.GetRequiredService<TopicSet>(), bus.Client, own.Store, own.StateLock, monitoring, new(new Limits().RecentBytes), topic,
            new Cursor(topic));
        int wakes = 0, read = 0;
        FeedReader reader = new(feed, new Cursor(topic), () => wakes++, gap => Assert.Fail($"{gap} is no gap."));

        await using Subscription subscription = await bus.Client.SubscribeAsync(topic, new() { UntilEnd = true });
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(stop.Token))
        {
            Entry[] entries = [.. Enumerable.Range(0, batch.Count).Select(i => parts.GetRequiredService<EntryDecoder>().Decode(batch[i]))];
            int before = own.StateLock.Locked(() =>
            {
                feed.Add(batch, entries.AsSpan(..1));
                feed.Recent.Reset(feed.Head);
                return Read() + wakes;
            });
            await LocalGateway.UntilAsync(() => own.StateLock.Locked(() => read + wakes > before));
            using (own.StateLock.Enter())
            {
                Array.ForEach(entries[1..], entry => feed.Add(batch, [entry]));
            }
        }

        await LocalGateway.UntilAsync(() => own.StateLock.Locked(() => Read() >= 0 && reader.IsAtHead));
        Assert.Equal(10_000, read);
        await stop.CancelAsync();

        int Read()
        {
            while (reader.TryRead() is not null)
            {
                read++;
            }

            return read;
        }
    }
}
