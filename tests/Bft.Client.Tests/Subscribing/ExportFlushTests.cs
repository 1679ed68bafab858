using System.IO.Pipelines;
using Bft.Client.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client.Tests.Subscribing;

[Collection(SharedClusterTests.Name)]
public sealed class ExportFlushTests(SharedCluster shared)
{
    [Fact]
    public async Task An_export_that_waits_for_a_batch_has_flushed_those_before_it()
    {
        await using BftClient client = shared.Cluster.Connect();
        Topic topic = Clients.NewTopic();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        CertifiedBatch first = (await publisher.PublishAsync(new Message("first"u8.ToArray()), Clients.Deadline)).Batch;
        Cursor end = new(topic);
        end.Set(first.Header.Id, new CursorPosition(first.Sequence.Following.Following));
        Pipe pipe = new();
        await using BufferedStream output = new(pipe.Writer.AsStream(), 64 * 1024);

        Task exporting = new TopicExport(client).WriteAsync(topic.Name, output, new SubscriptionOptions { Until = end }, Clients.Deadline);

        Assert.False((await pipe.Reader.ReadAsync(Clients.Deadline)).Buffer.IsEmpty);
        await publisher.PublishAsync(new Message("second"u8.ToArray()), Clients.Deadline);
        await exporting;
    }
}
