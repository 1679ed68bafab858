using Bft.Bench.Running;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Bench.Queues;

/// <summary>A consumer group with the default options, on witnesses that are processes. The workers share a key, but no connection.</summary>
internal sealed class BftJobQueue(BenchCluster cluster, Publisher publisher) : IJobQueue
{
    public Task Failed => cluster.Failed;

    public static async Task<BftJobQueue> StartAsync(int witnesses, CancellationToken cancellationToken)
    {
        BenchCluster cluster = await BenchCluster.StartAsync(witnesses, hasSlowLinks: false, cancellationToken);
        try
        {
            BftClient client = cluster.Connect(BenchCluster.PublisherName(0));
            PublisherOptions options = new() { KeepReceipts = false };
            return new BftJobQueue(cluster, await client.OpenPublisherAsync(BenchCluster.Topic.Name, options, cancellationToken));
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <inheritdoc cref="BenchCluster.CpuSeconds"/>
    public double CpuSeconds() => cluster.CpuSeconds();

    public async ValueTask PublishAsync(ReadOnlyMemory<byte> job, CancellationToken cancellationToken) =>
        await publisher.SendAsync(new Message(job), cancellationToken);

    public async Task WorkAsync(int worker, bool areJobsUneven, Func<ReadOnlyMemory<byte>, Task> handler, CancellationToken stop)
    {
        await using BftClient client = cluster.ConnectAnew(BenchCluster.ReceiverName(0));
        await using MessageBus bus = client.CreateBus();
        ConsumeOptions options = new() { Group = BenchCluster.Group, AllowGaps = true };
        await bus.ConsumeAsync(BenchCluster.Topic.Name, (job, _) => handler(job.Payload), options, stop);
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await publisher.DisposeAsync();
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }
}
