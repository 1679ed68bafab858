using System.Collections.Concurrent;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Connections;

/// <summary>Failures that must be reported with their real cause.</summary>
[Collection(SharedClusterTests.Name)]
public sealed class CauseTests(SharedCluster shared)
{
    private static readonly Message Hello = new("hello"u8.ToArray());

    [Fact]
    public async Task Another_cluster_id_is_reported_with_both_ids()
    {
        string path = shared.Folder("renamed.yaml");
        string yaml = await File.ReadAllTextAsync(shared.Cluster.ClusterPath);
        await File.WriteAllTextAsync(path, yaml.Replace("\"test\"", "other", StringComparison.Ordinal));
        ClusterFile renamed = ClusterFile.Load(path);
        await using BftClient client = shared.Cluster.Connect(file: renamed);
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        await using Subscription subscription = await client.SubscribeAsync(Clients.NewTopic());

        PublishRefusedException publishing = await Assert.ThrowsAsync<PublishRefusedException>(
            async () => await publisher.PublishAsync(Hello, Clients.Deadline));
        SubscriptionRefusedException reading = await Assert.ThrowsAsync<SubscriptionRefusedException>(() => subscription.ReadAsync(1));
        WitnessHealth[] status = await client.GetStatusAsync();

        Assert.Equal(RefusalReason.OtherCluster, publishing.Reason);
        Assert.All([publishing.Message, reading.Message, .. status.Select(witness => witness.Problem!)], (string text) =>
        {
            Assert.Contains(renamed.Committee.Cluster.ToString(), text, StringComparison.Ordinal);
            Assert.Contains(shared.Cluster.Committee.Cluster.ToString(), text, StringComparison.Ordinal);
            Assert.DoesNotContain("Add the key", text, StringComparison.Ordinal);
        });
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task After_a_wipe_a_restarted_publisher_goes_on_and_a_certificate_from_before_is_named_as_the_cause()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        ConcurrentQueue<ClientNotice> notices = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = cluster.Connect(data: shared.Folder("wiped"), onNotice: notices.Enqueue);
        await using (Publisher before = await client.OpenPublisherAsync(topic))
        {
            await before.PublishAsync(Hello, Clients.Deadline);
        }

        await using Publisher running = await client.OpenPublisherAsync(Clients.NewTopic());
        CertifiedBatch old = (await running.PublishAsync(Hello, Clients.Deadline)).Batch;
        await running.DisposeAsync();
        await WipeAsync(cluster);

        await using Publisher after = await client.OpenPublisherAsync(topic);
        await after.PublishAsync(new Message("new"u8.ToArray()), Clients.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic);
        Assert.Equal("new"u8.ToArray(), (await subscription.ReadAsync(1))[0]);
        Assert.Single(notices, notice => notice is IncarnationOpened { IsAfterReset: true });

        await ShowToAllAsync(cluster, old);
        await after.SendAsync(Hello, Clients.Deadline);
        CancellationToken deadline = Clients.Deadline;
        while (!notices.Any(notice => notice is WitnessesNotAcknowledging { IsLasting: true }))
        {
            await Task.Delay(50, deadline);
        }

        Assert.Contains("Data loss", notices.OfType<WitnessesNotAcknowledging>().Last().Reason, StringComparison.Ordinal);
    }

    private static async Task WipeAsync(LocalCluster cluster)
    {
        await Task.WhenAll(Enumerable.Range(0, 4).Select(cluster.StopAsync));
        for (int witness = 0; witness < 4; witness++)
        {
            Directory.Delete(cluster.DataDirectory(witness), recursive: true);
            await cluster.StartAsync(witness);
        }

        await cluster.AllAckAsync();
    }

    private static async Task ShowToAllAsync(LocalCluster cluster, CertifiedBatch old)
    {
        for (int witness = 0; witness < 4; witness++)
        {
            using TestConnection connection = new(cluster, witness);
            using TestCall<IPublishRequest, IPublishReply> call = await connection.PublishAsync(cluster.Publisher);
            await call.WriteAsync(new CertifiedFrame(old.Certificate.Certificate.Bytes, []));
            if (old.Certificate.Certificate.Entries.Any(entry => entry.Witness.Value == witness))
            {
                await cluster[witness].WhenLogged("DATA LOSS");
            }
        }
    }
}
