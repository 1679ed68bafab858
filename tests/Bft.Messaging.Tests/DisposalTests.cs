using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

/// <summary>A disposal that returns normally has left no sent message behind, except in the journal.</summary>
public sealed class DisposalTests : ClusterTest
{
    private static readonly PublisherOptions Impatient = new() { DisposeTimeout = TimeSpan.Zero, PipelineDepth = 1 };

    protected override TestClusterOptions Options => new() { Topics = ["closed: {publish: [bob], read: ['*']}"] };

    [Fact]
    public async Task Queued_messages_go_into_the_journal_and_the_next_publisher_sends_them()
    {
        BftClient client = Cluster.Connect("alice");
        string[] texts = [.. Enumerable.Range(0, 50).Select(number => $"payment {number}")];
        await using (Publisher publisher = await client.OpenPublisherAsync("pay", Impatient, Limit))
        {
            await publisher.PublishAsync(texts[0], Limit);
            await StopQuorumAsync();
            foreach (string text in texts[1..])
            {
                await publisher.SendAsync(text, Limit);
                await Task.Delay(1, Limit);
            }
        }

        await Task.WhenAll(Cluster.StartWitnessAsync(2, Limit), Cluster.StartWitnessAsync(3, Limit));
        await using Publisher next = await client.OpenPublisherAsync("pay", null, Limit);
        await using Subscription all = await client.SubscribeAsync("pay", null, Limit);
        Assert.Equal(texts, await all.Take(texts.Length).Select(delivery => delivery.GetText()).ToArrayAsync(Limit));
    }

    [Fact]
    public async Task Whatever_is_disposed_first_throws_once_for_a_message_that_no_journal_has()
    {
        await StopQuorumAsync();
        BftClient client = Cluster.Connect("alice");
        Publisher own = await client.OpenPublisherAsync("own", Impatient, Limit);
        Publisher ofClient = await client.OpenPublisherAsync("client", Impatient, Limit);
        Publisher careless = await client.OpenPublisherAsync("careless", Impatient with { AllowLossOnDispose = true }, Limit);
        PublisherPool pool = new(client, Impatient);
        await own.SendAsync("lost", Limit);
        await ofClient.SendAsync("lost", Limit);
        await careless.SendAsync("lost", Limit);
        await pool.EnqueueAsync(new Topic("pool"), Text("lost"), Limit);

        await careless.DisposeAsync();
        foreach (IAsyncDisposable owner in (IAsyncDisposable[])[own, pool, client])
        {
            Assert.False((await Assert.ThrowsAsync<PublisherClosedException>(() => owner.DisposeAsync().AsTask())).IsKept);
            await owner.DisposeAsync();
        }

        await ofClient.DisposeAsync();
    }

    [Fact]
    public async Task A_call_that_waits_for_its_certificate_fails_by_itself()
    {
        await StopQuorumAsync();
        Publisher publisher = await Cluster.Connect("alice").OpenPublisherAsync("pay", Impatient, Limit);
        Task publishing = publisher.PublishAsync("told", Limit).AsTask();

        await publisher.DisposeAsync();

        await Assert.ThrowsAsync<PublisherClosedException>(() => publishing);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failure_is_thrown_unless_the_application_has_seen_it(bool flushes)
    {
        // The client's copy of cluster.yaml allows what the witnesses refuse.
        string lenient = $"{Cluster.ClusterFilePath}.lenient";
        string yaml = await File.ReadAllTextAsync(Cluster.ClusterFilePath, Limit);
        await File.WriteAllTextAsync(lenient, yaml.Replace("publish: [bob]", "publish: ['*']", StringComparison.Ordinal), Limit);
        await using BftClient client = BftClient.Connect(lenient, Cluster.KeyFileOf("alice"));
        await StopQuorumAsync();
        await Cluster.StopWitnessAsync(1);
        Publisher publisher = await client.OpenPublisherAsync("closed", null, Limit);
        await publisher.SendAsync("refused", Limit);
        await Task.WhenAll(Enumerable.Range(1, 3).Select(witness => Cluster.StartWitnessAsync(witness, Limit)));
        await publisher.Completion.WaitAsync(Limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        await Assert.ThrowsAsync<PublishRefusedException>(() => flushes ? publisher.FlushAsync(Limit) : publisher.DisposeAsync().AsTask());
        await publisher.DisposeAsync();
    }

    private Task StopQuorumAsync() => Task.WhenAll(Cluster.StopWitnessAsync(2), Cluster.StopWitnessAsync(3));
}
