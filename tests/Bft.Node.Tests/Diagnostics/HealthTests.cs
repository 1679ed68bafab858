using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Grpc.Health.V1;
using static Grpc.Health.V1.HealthCheckResponse.Types;
using HealthClient = Grpc.Health.V1.Health.HealthClient;

namespace Bft.Node.Tests.Diagnostics;

public sealed class HealthTests
{
    /// <summary>Its last flush may take long, and who asks where to go shall not be sent to it meanwhile.</summary>
    [Fact]
    public async Task A_witness_that_stops_is_not_healthy_any_more_while_its_disk_holds_it_up()
    {
        await using LocalCluster cluster = new();
        Directory.CreateDirectory(cluster.DataDirectory(1));
        using TestDisk disk = new(cluster.DataDirectory(1));
        RunningWitness witness = await cluster.StartAsync(1, options => options with { Disk = _ => disk });
        using NodeIdentity identity = NodeIdentity.Load(cluster.OptionsOf(0));
        using PeerChannel channel = new PeerDialer(identity, EdgeLimits.Default, new NodeLog(TextWriter.Null, identity.Index), TimeProvider.System).ChannelTo(new WitnessIndex(1));
        HealthClient client = new(channel.Calls);
        Assert.Equal(ServingStatus.Serving, await StatusOfAsync(client, ""));

        disk.Hold();
        Task stopping = witness.StopAsync();
        await WaitForAsync(ServingStatus.NotServing, () => StatusOfAsync(client, ""));
        Assert.False(stopping.IsCompleted);

        disk.Release();
        await stopping;
    }

    /// <summary>A watch that stayed open would be reset when the stop times out, and would carry no status.</summary>
    [Fact]
    public async Task A_witness_that_stops_ends_its_health_watches()
    {
        await using LocalCluster cluster = new();
        RunningWitness witness = await cluster.StartAsync(0);
        using TestConnection connection = new(cluster, 0);
        using AsyncServerStreamingCall<HealthCheckResponse> watch = new HealthClient(connection.Channel).Watch(new HealthCheckRequest());
        Assert.True(await watch.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));
        Assert.Equal(ServingStatus.Serving, watch.ResponseStream.Current.Status);

        await witness.StopAsync();

        Assert.True(await watch.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));
        Assert.Equal(ServingStatus.NotServing, watch.ResponseStream.Current.Status);
        Assert.Equal("The server is stopping.", (await GrpcHost.FailureOf(watch.ResponseStream.MoveNext())).Status.Detail);
    }

    /// <summary>Who watches one witness learns that it acks nothing, though it answers.</summary>
    [Fact]
    [Trait("Category", "CI")]
    public async Task W9_a_witness_is_healthy_when_it_acks_and_its_server_when_it_answers()
    {
        await using LocalCluster cluster = new();
        await cluster.StartAsync(1);
        using NodeIdentity identity = NodeIdentity.Load(cluster.OptionsOf(0));
        using PeerChannel channel = new PeerDialer(identity, EdgeLimits.Default, new NodeLog(TextWriter.Null, identity.Index), TimeProvider.System).ChannelTo(new WitnessIndex(1));
        HealthClient client = new(channel.Calls);
        Assert.Equal((ServingStatus.Serving, ServingStatus.NotServing), (await StatusOfAsync(client, ""), await StatusOfAsync(client, WitnessServiceBase.Name)));

        await cluster.StartAsync(2);
        await cluster.StartAsync(3);
        await cluster[1].WhenLogged("Start-up check passed");
        await WaitForAsync(ServingStatus.Serving, () => StatusOfAsync(client, WitnessServiceBase.Name));
    }

    /// <summary>The core flushes a small commit itself, and hands a large one to the journal's thread.</summary>
    [Fact]
    [Trait("Category", "CI")]
    public Task A_witness_whose_flush_hangs_is_stalled_until_the_flush_returns() =>
        Task.WhenAll(StallAsync(messageBytes: 10), StallAsync(messageBytes: 200_000));

    private static async Task StallAsync(int messageBytes)
    {
        await using LocalCluster cluster = new();
        Directory.CreateDirectory(cluster.DataDirectory(0));
        using TestDisk disk = new(cluster.DataDirectory(0));
        RunningWitness witness = await cluster.StartAsync(0, options => options with { Disk = _ => disk });
        using TestConnection connection = new(cluster, 0);
        HealthClient client = new(connection.Channel);
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(0);

        disk.Hold();
        await publisher.SendAsync(publisher.Append(new string('x', messageBytes)));
        await WaitForAsync(ServingStatus.NotServing, () => StatusOfAsync(client, ""));
        WitnessState stalled = (await connection.StatusAsync(cluster.Reader)).State;
        disk.Release();

        Assert.Equal(WitnessState.Stalled, stalled);
        await WaitForAsync(ServingStatus.Serving, () => StatusOfAsync(client, ""));
        Assert.Equal(WitnessState.Recovering, (await connection.StatusAsync(cluster.Reader)).State);
        await witness.WhenLogged("has made no progress");
        await witness.WhenLogged("making progress again");
        await cluster.StopAsync(0);
    }

    private static async Task<ServingStatus> StatusOfAsync(HealthClient client, string service) => (await client.CheckAsync(new HealthCheckRequest { Service = service })).Status;

    private static async Task WaitForAsync(ServingStatus wanted, Func<Task<ServingStatus>> status)
    {
        using CancellationTokenSource deadline = new(LocalCluster.Patience);
        while (await status() != wanted)
        {
            await Task.Delay(50, deadline.Token);
        }
    }
}
