using System.Collections.Concurrent;
using System.Threading.Channels;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Connections;

[Collection(SharedClusterTests.Name)]
public sealed class ReloadTests(SharedCluster shared)
{
    private readonly Topic _topic = Clients.NewTopic();

    private ClusterFile Right => shared.Cluster.File;

    [Fact]
    public async Task Open_calls_follow_new_pins_and_lose_or_repeat_nothing()
    {
        await using BftClient client = shared.Cluster.Connect(file: WithWrongPins(0, 1, 2, 3));
        await using Publisher publisher = await client.OpenPublisherAsync(_topic);
        await using Subscription subscription = await client.SubscribeAsync(_topic);
        Task<List<byte[]>> reading = subscription.ReadAsync(200);

        for (int i = 0; i < 200; i++)
        {
            PublishTicket ticket = await publisher.SendAsync(new[] { (byte)i });
            if (i % 25 == 0)
            {
                client.Reload(WithWrongPins(i % 4));
                await ticket.Certified.WaitAsync(Clients.Deadline);
            }
        }

        Assert.Equal(Enumerable.Range(0, 200), (await reading).Select(payload => (int)payload[0]));
    }

    [Fact]
    public async Task An_open_publisher_leaves_a_witness_whose_pin_was_withdrawn()
    {
        Channel<ClientNotice> notices = Channel.CreateUnbounded<ClientNotice>();
        await using BftClient client = shared.Cluster.Connect(onNotice: notice => notices.Writer.TryWrite(notice));
        await using Publisher publisher = await client.OpenPublisherAsync(_topic);
        await publisher.PublishAsync("before", Clients.Deadline);

        client.Reload(WithWrongPins(2));

        Assert.Equal(2, (await NextAsync<WrongPin>(notices)).Witness.Value);
    }

    [Fact]
    public async Task A_change_that_leaves_the_witnesses_alone_ends_no_call()
    {
        ConcurrentQueue<ClientNotice> notices = new();
        await using BftClient client = shared.Cluster.Connect(onNotice: notices.Enqueue);
        await using Publisher publisher = await client.OpenPublisherAsync(_topic);
        await publisher.PublishAsync("before", Clients.Deadline);

        client.Reload(ClusterFile.Parse($"{Right.ToYaml()}  added: {{read: ['*']}}\n", "cluster.yaml"));
        await publisher.PublishAsync("after", Clients.Deadline);

        Assert.Equal("added", client.Cluster.PolicyFor(new Topic("added"))?.Pattern);
        Assert.Distinct(notices.OfType<WitnessReached>());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_watched_file_is_applied_and_each_cause_of_a_rejection_is_reported()
    {
        string path = shared.Folder($"{Guid.NewGuid():n}.yaml");
        await File.WriteAllTextAsync(path, Right.ToYaml());
        Channel<ClientNotice> notices = Channel.CreateUnbounded<ClientNotice>();
        await using BftClient client = BftClient.Connect(new BftClientOptions
        {
            Cluster = WithWrongPins(0),
            Identity = shared.Cluster.Publisher,
            WatchedClusterFile = path,
            OnNotice = notice => notices.Writer.TryWrite(notice),
        });
        await NextAsync<ClusterFileReloaded>(notices);

        await File.WriteAllTextAsync(path, $"{Right.ToYaml()}misspelt: 1\n");
        Assert.Contains("misspelt", (await NextAsync<ClusterFileRejected>(notices)).Reason, StringComparison.Ordinal);
        string nonce = Right.ToYaml().Split('\n').Single(line => line.StartsWith("nonce:", StringComparison.Ordinal));
        await File.WriteAllTextAsync(path, Right.ToYaml().Replace(nonce, $"nonce: {new string('c', 64)}", StringComparison.Ordinal));
        Assert.Contains("describes the cluster", (await NextAsync<ClusterFileRejected>(notices)).Reason, StringComparison.Ordinal);
        Assert.Throws<ArgumentException>(() => client.Reload(ClusterFile.Load(path)));
        Assert.Equal(Right.Witnesses, client.Cluster.Witnesses);

        await File.WriteAllTextAsync(path, WithWrongPins(1).ToYaml());
        Assert.Equal(WithWrongPins(1).Witnesses, (await NextAsync<ClusterFileReloaded>(notices)).Cluster.Witnesses);
    }

    private static ValueTask<T> NextAsync<T>(Channel<ClientNotice> notices) =>
        notices.Reader.ReadAllAsync().OfType<T>().FirstAsync(Clients.Deadline);

    private ClusterFile WithWrongPins(params int[] witnesses) => ClusterFile.Parse(
        witnesses.Aggregate(Right.ToYaml(), (text, index) =>
            text.Replace(Right.Witnesses[index].Pin.ToString(), $"{index}".PadLeft(64, 'a'), StringComparison.Ordinal)),
        "cluster.yaml");
}
