using System.Net;
using System.Security.Cryptography;
using Bft.Amqp.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Storage;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>The organisations acme and globex each have a gateway, whose key is their client gate.</summary>
[Trait("Category", "CI")]
public sealed class OrganisationTests : IAsyncLifetime
{
    private const string Orders = "acme/orders";

    private BftTestCluster _cluster = null!;

    public async ValueTask InitializeAsync() =>
        _cluster = await BftTestCluster.StartAsync(new() { Clients = ["other"], Organisations = ["acme", "globex"] });

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Theory]
    [InlineData("*")]
    [InlineData("*@globex")]
    public async Task One_publishes_to_an_exchange_and_the_other_binds_its_own_queue(string readers)
    {
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*@acme"], [readers])));
        await using LocalGateway acme = await StartAsync("acme"), globex = await StartAsync("globex");
        using RawAmqp seller = await acme.OpenAmqpAsync(), buyer = await globex.OpenAmqpAsync();
        Command exchange = new("exchange.declare", ("exchange", "orders"), ("type", "headers"), ("durable", true));
        await Task.WhenAll(seller.CallAsync(1, exchange), buyer.CallAsync(1, exchange));
        await buyer.DeclareAsync("from acme");
        await buyer.BindAsync("from acme", "orders", "", ("bft-publisher", "gate@acme"));
        await buyer.ConsumeAsync("from acme");

        await seller.ConfirmAsync(
            Publish("orders", "", "order 1").With("mandatory", true) with { Properties = [("user-id", "guest")] });

        Command order = await buyer.NextAsync();
        Assert.Equal(
            ("order 1", "gate@acme", false), (order.Text(), order.Header("bft-publisher"), order.Properties.Has("user-id")));
        await buyer.SendAsync(1, Publish("orders", "", "forged"));
        Assert.Equal(403, await buyer.CloseCodeAsync(1));
        Assert.DoesNotContain("holds the gateway's state", acme.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_state_is_private_and_outlasts_a_rotation_a_lost_disk_and_a_purge_of_either_topic()
    {
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*"], ["*"])));
        await using LocalGateway gateway = await StartAsync("acme");
        (ClusterFile cluster, Topic state) = (gateway.Client.Cluster, new("gateway/gate@acme"));
        Assert.Equal([gateway.Client.Identity], cluster.PolicyFor(state)!.Readers.Union(cluster.PolicyFor(state)!.Publishers));
        Assert.Equal(["admin@acme", "gate@acme"],
            cluster.PolicyFor(new("gateway-status/gate@acme"))!.Readers.Select(cluster.NameOf).Order());
        Assert.Equal(HttpStatusCode.Forbidden, await gateway.PostAsync($"/topics/{state}", "through the gateway's own key"));
        using (RawAmqp client = await gateway.OpenAmqpAsync())
        {
            await client.DeclareAsync("q");
            await client.ConfirmAsync(Publish("", "q", "purged"));
            await ChangeAsync("acme", edit => edit.PurgeTopic(Orders));
            await gateway.LogsAsync("Queue q has lost 1 messages");
            await ChangeAsync("acme", edit => edit.PurgeTopic(state.Name));
            await client.DeclareAsync("after");
            await client.ConfirmAsync(Publish("", "q", "kept"));
        }

        await gateway.StopAsync();
        Directory.Delete(Path.GetDirectoryName(KeyOf("acme"))!, recursive: true);
        await ChangeAsync("acme", edit => edit.RotateClient(NewKey("acme")));
        await gateway.StartAsync();

        using RawAmqp again = await gateway.OpenAmqpAsync();
        Assert.Equal(1, await again.DeclareAsync("q"));
        await again.ConsumeAsync("q");
        Assert.Equal("kept", (await again.NextAsync()).Text());
    }

    [Fact]
    public async Task An_ack_is_saved_only_with_the_results_that_its_worker_has_published_before()
    {
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*"], ["*"])));
        await using LocalGateway gateway = await StartAsync("acme", bytesPerSecond: 100_000);
        using RawAmqp producer = await gateway.OpenAmqpAsync(), worker = await RawAmqp.OpenAsync(gateway.AmqpPort);
        await producer.DeclareAsync("jobs");
        foreach (string job in (string[])["quick", "slow", "last"])
        {
            await producer.ConfirmAsync(Publish("", "jobs", job));
        }

        await worker.CallAsync(1, new Command("channel.open"));
        await worker.CallAsync(1, new Command("basic.qos", ("prefetch-count", 1L)));
        await worker.ConsumeAsync("jobs", acks: true);
        await worker.NextAsync();
        await worker.SendAsync(1, Publish("", "results", "small"), new Command("basic.ack", ("delivery-tag", 1L)));
        await worker.NextAsync();
        Assert.Equal(1, await worker.DeclareAsync("jobs"));

        // The key's rate limit holds these results back for longer than a stop waits.
        await worker.SendAsync(1, Enumerable.Repeat(Publish("", "results", new string('x', 50_000)), 60));
        await worker.SendAsync(1, new Command("basic.ack", ("delivery-tag", 2L)));
        Assert.Equal("last", (await worker.NextAsync()).Text());
        await gateway.RestartAsync();

        using RawAmqp after = await gateway.OpenAmqpAsync();
        await after.ConsumeAsync("jobs");
        Assert.Equal("slow", (await after.NextAsync()).Text());
    }

    [Fact]
    public async Task A_virtual_host_starts_only_once_the_retention_of_its_topic_waits_for_it()
    {
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*"], ["*"]) { RetainBytes = 500_000 }));

        PolicyException refusal = await Assert.ThrowsAsync<PolicyException>(() => StartAsync("acme"));

        Assert.Contains("`bft topic edit acme/orders --until-done gate@acme`", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("--allow-retention-loss", refusal.Message, StringComparison.Ordinal);
        await ChangeAsync("acme", edit => edit.KeepUntilDone(Orders, ["gate"]));
        await using LocalGateway gateway = new(_cluster, "gate", options => options.WithAmqp(Orders)) { KeyFile = KeyOf("acme") };
        await gateway.StartAsync();
    }

    [Fact]
    public async Task U2_U4_a_quiet_queue_outlasts_a_busy_one_and_a_lost_disk_while_finished_messages_are_deleted()
    {
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*"], ["*"])));
        await using LocalGateway gateway = await StartAsync("acme");
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*"], ["*"]) { RetainBytes = 500_000 }));
        await gateway.LogsAsync("bft topic edit acme/orders --until-done gate@acme");
        await ChangeAsync("acme", edit => edit.KeepUntilDone(Orders, ["gate"]));
        using (RawAmqp client = await gateway.OpenAmqpAsync())
        {
            await client.DeclareAsync("quiet");
            await client.DeclareAsync("busy", ("x-max-length", 1));
            await client.ConfirmAsync(Publish("", "quiet", "kept"));
            while ((await gateway.Client.GetStreamsAsync(new Topic(Orders))).All(stream => stream.Start.IsFirst))
            {
                await client.ConfirmAsync(Publish("", "busy", RandomNumberGenerator.GetHexString(50_000)));
            }
        }

        await gateway.StopAsync();
        Directory.Delete(Path.GetDirectoryName(KeyOf("acme"))!, recursive: true);
        await ChangeAsync("acme", edit => edit.RotateClient(NewKey("acme")));
        await gateway.StartAsync();

        using RawAmqp again = await gateway.OpenAmqpAsync();
        await again.ConsumeAsync("quiet");
        Assert.Equal("kept", (await again.NextAsync()).Text());
    }

    [Fact]
    public async Task U2_a_gateway_releases_nothing_while_its_state_has_queues_that_it_does_not_serve()
    {
        await ChangeAsync("acme", edit => edit.AddClient(NewKey("acme")));
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*"], ["*"])));
        await ChangeAsync("acme", edit => edit.KeepUntilDone(Orders, ["gate"]));
        await using LocalGateway earlier = new(_cluster, "gate", options => options.WithAmqp(Orders)) { KeyFile = KeyOf("acme") };
        await earlier.StartAsync();
        await earlier.StopAsync();

        await using LocalGateway plain =
            new(_cluster, "gate", options => options with { Topics = [new(Orders)] }) { KeyFile = KeyOf("acme") };
        await plain.StartAsync();
        Assert.Equal(HttpStatusCode.OK, await plain.PostAsync($"/topics/{Orders}", "kept"));

        await plain.LogsAsync($"which may need all of '{Orders}'");

        // Without the queues, the gateway would report in this time that it is done with the message.
        await Task.Delay(TimeSpan.FromSeconds(2));
        Assert.Equal(1, Assert.Single(await plain.Client.GetHoldsAsync(new Topic(Orders))).Messages);
    }

    [Fact]
    public async Task Large_messages_take_turns_in_a_small_topic_and_one_that_can_never_fit_is_refused()
    {
        await using LocalGateway gateway = await StartBoundedAsync(retainBytes: 8_000_000);
        using RawAmqp reader = await gateway.OpenAmqpAsync();
        await reader.DeclareAsync("q");
        await reader.ConsumeAsync("q");
        int[] sizes = [3_000_000, 3_000_000, 3_000_000, 7_000_000, 1_500_000, 1_500_000, 1];

        Task sent = Task.WhenAll(sizes.Select(async size =>
        {
            using RawAmqp writer = await gateway.OpenAmqpAsync();
            await writer.ConfirmAsync(Publish("", "q", "") with { Body = RandomNumberGenerator.GetBytes(size) });
        }));
        List<int> received = [];
        while (received.Count < sizes.Length)
        {
            received.Add((await reader.NextAsync()).Body.Length);
        }

        await sent;
        Assert.Equal(sizes.Order(), received.Order());
        await reader.SendAsync(1, Publish("", "q", "") with { Body = new byte[9_000_000] });
        Assert.Equal(406, await reader.CloseCodeAsync(1));
    }

    [Fact]
    public async Task A_client_that_a_full_topic_blocks_is_logged_with_that_cause()
    {
        await using LocalGateway gateway = await StartBoundedAsync(retainBytes: 1_000_000);
        using RawAmqp writer = await gateway.OpenAmqpAsync();
        await writer.DeclareAsync("q");
        Command message = Publish("", "q", "") with { Body = RandomNumberGenerator.GetBytes(600_000) };
        await writer.ConfirmAsync(message);
        await writer.ConfirmAsync(message);

        // A witness measures the use only now and then, and takes more messages until it has.
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        while (!(await gateway.Client.GetBriefStatusAsync(deadline.Token)).All(one => one.Status?.Shares.Any(use => use.Ratio >= 1) == true))
        {
            await Task.Delay(100, deadline.Token);
        }

        await writer.SendAsync(1, message, message, message);

        await gateway.LogsAsync("because the witnesses have no room");
        Assert.DoesNotContain("quorum", gateway.Log, StringComparison.Ordinal);
    }

    private async Task<LocalGateway> StartBoundedAsync(long retainBytes)
    {
        await ChangeAsync("acme", edit => edit.SetTopic(new DirectoryTopic(Orders, ["*@acme"], ["*@acme"])));
        LocalGateway gateway = await StartAsync("acme");
        await ChangeAsync("acme", edit =>
        {
            edit.SetTopic(new DirectoryTopic(Orders, ["*@acme"], ["*@acme"]) { RetainBytes = retainBytes });
            edit.KeepUntilDone(Orders, ["gate"]);
        });
        await LocalGateway.UntilAsync(() => gateway.Client.Cluster.PolicyFor(new Topic(Orders))!.RetainBytes == retainBytes);
        return gateway;
    }

    private string KeyOf(string organisation) =>
        Path.Combine(Path.GetDirectoryName(_cluster.ClusterFilePath)!, organisation, "identity.key");

    private DirectoryClient NewKey(string organisation)
    {
        byte[] seed = RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength);
        KeyFile.Create(KeyOf(organisation), seed);
        using Ed25519Signer key = new(seed);
        return DirectoryClient.Sign($"gate@{organisation}", key, ClusterFile.Load(_cluster.ClusterFilePath).Committee.Cluster);
    }

    private async Task ChangeAsync(string organisation, Action<DirectoryEdit> change)
    {
        await using BftClient admin = _cluster.Connect($"admin@{organisation}");
        await admin.Directory.ChangeAsync(change);
    }

    private async Task<LocalGateway> StartAsync(string organisation, long? bytesPerSecond = null)
    {
        await ChangeAsync(organisation, edit => edit.AddClient(NewKey(organisation) with { BytesPerSecond = bytesPerSecond }));
        LocalGateway gateway = new(_cluster, "gate",
            options => options.WithAmqp(Orders, isShared: true) with { Topics = [new(Orders), new("gateway/*")] })
        {
            KeyFile = KeyOf(organisation),
        };
        await gateway.StartAsync();
        return gateway;
    }
}
