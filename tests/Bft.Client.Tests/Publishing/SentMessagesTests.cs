using System.Diagnostics.Metrics;
using System.Threading.Channels;
using Bft.Client.Tests.Support;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Publishing;

public sealed class SentMessagesTests
{
    [Fact]
    public async Task Messages_that_fail_are_counted_with_the_type_of_the_error()
    {
        Topic topic = Clients.NewTopic();
        Channel<(long Count, object? Error)> measured = Channel.CreateUnbounded<(long, object?)>();
        using MeterListener listener = new() { InstrumentPublished = (instrument, self) => self.EnableMeasurementEvents(instrument) };
        listener.SetMeasurementEventCallback<long>((instrument, count, tags, _) =>
        {
            Dictionary<string, object?> named = new(tags.ToArray());
            if (instrument.Name == "messaging.client.sent.messages" && topic.Name.Equals(named["messaging.destination.name"]))
            {
                measured.Writer.TryWrite((count, named.GetValueOrDefault("error.type")));
            }
        });
        listener.Start();
        await using LocalCluster stopped = new();
        await using BftClient client = stopped.Connect();

        await using (Publisher publisher = await client.OpenPublisherAsync(topic, new() { DisposeTimeout = TimeSpan.Zero, AllowLossOnDispose = true }))
        {
            for (int i = 0; i < 3; i++)
            {
                await publisher.SendAsync(new Message(new byte[10]), Clients.Deadline);
            }
        }

        long failed = 0;
        while (failed < 3)
        {
            (long count, object? error) = await measured.Reader.ReadAsync(Clients.Deadline);
            Assert.Equal(typeof(PublisherClosedException).FullName, error);
            failed += count;
        }

        Assert.Equal(3, failed);
    }
}
