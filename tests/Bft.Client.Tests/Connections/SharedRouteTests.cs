using System.Security.Cryptography;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;

namespace Bft.Client.Tests.Connections;

public sealed class SharedRouteTests
{
    private const int MiB = 1024 * 1024;
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly WitnessEntry _witness = new(new WitnessIndex(1), new Uri($"https://{Guid.NewGuid()}"), default, Sha256.Hash([1]));

    [Fact]
    public void Who_was_told_the_same_of_a_witness_shares_its_connections_and_nobody_else()
    {
        using SharedRoute one = Take(_witness);
        using SharedRoute same = Take(_witness with { Address = new Uri(_witness.Address.ToString()) });
        using SharedRoute otherPin = Take(_witness with { Pin = Sha256.Hash([2]) });
        using SharedRoute nextPin = Take(_witness with { NextPin = Sha256.Hash([2]) });
        using SharedRoute otherAddress = Take(_witness with { Address = new Uri("https://elsewhere") });

        Assert.Same(one.Route, same.Route);
        Assert.Equal(4, new[] { one, same, otherPin, nextPin, otherAddress }.Select(route => route.Route).Distinct().Count());
    }

    [Fact]
    public void Connections_last_as_long_as_one_of_their_clients()
    {
        SharedRoute first = Take(_witness);
        Route route = first.Route;
        using (SharedRoute second = Take(_witness))
        {
            first.Dispose();
            using SharedRoute third = Take(_witness);
            Assert.Same(route, third.Route);
        }

        using SharedRoute late = Take(_witness);
        Assert.NotSame(route, late.Route);
        first.Dispose(); // again
        using SharedRoute last = Take(_witness);
        Assert.Same(late.Route, last.Route);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task D5_one_that_is_held_back_holds_up_no_other_on_the_same_connection()
    {
        await using LocalCluster cluster = new();
        string slow = $"key: \"{cluster.Publisher.PublicKey}\"\n";
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        Assert.Contains(slow, yaml, StringComparison.Ordinal);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace(slow, slow + "    bytesPerSecond: 100000\n", StringComparison.Ordinal));
        for (int index = 0; index < 4; index++)
        {
            await cluster.StartAsync(index);
        }

        await cluster.AllAckAsync();
        await using BftClient held = BftClient.Connect(new BftClientOptions { Cluster = cluster.File, Identity = cluster.Publisher, PublishMemory = new PublishMemory(64 * MiB) });
        await using BftClient free = cluster.Connect(cluster.Reader);
        PublisherOptions impatient = new() { WhenFull = WhenFull.Fail, DisposeTimeout = TimeSpan.Zero, AllowLossOnDispose = true };
        List<Publisher> publishers = [];
        for (int i = 0; i < 4; i++)
        {
            publishers.Add(await held.OpenPublisherAsync(Clients.NewTopic(), impatient));
            await publishers[i].PublishAsync(new Message("open"u8.ToArray()), Clients.Deadline);
        }

        foreach (Publisher publisher in publishers)
        {
            // One is read and waits for its turn, a call's window is full of the other, and all four windows are more than one call could ever have.
            await publisher.SendAsync(new Message(RandomNumberGenerator.GetBytes(MiB)));
            await publisher.SendAsync(new Message(RandomNumberGenerator.GetBytes(MiB)));
        }

        await using Publisher other = await free.OpenPublisherAsync(Clients.NewTopic());
        CancellationToken deadline = Clients.Deadline;
        for (int i = 0; i < 50; i++)
        {
            await other.PublishAsync(new Message(new byte[100 * 1024]), deadline);
        }
    }

    [Fact]
    [Trait("Platform", "Linux")]
    public async Task Beside_a_witness_more_clients_publish_than_it_takes_connections()
    {
        const int ConnectionsMax = 12;
        await using LocalCluster cluster = new(hasSockets: true);
        for (int index = 0; index < 4; index++)
        {
            await cluster.StartAsync(index, options => options with { Edge = options.Edge with { ConnectionsPerAddressMax = ConnectionsMax } });
        }

        await cluster.AllAckAsync();
        BftClient[] clients = [.. Enumerable.Range(0, ConnectionsMax + 4).Select(_ => cluster.Connect())];
        CancellationToken deadline = Clients.Deadline;
        foreach (BftClient client in clients)
        {
            Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic(), cancellationToken: deadline);
            await publisher.PublishAsync(new Message("here"u8.ToArray()), deadline);
        }

        await Task.WhenAll(clients.Select(client => client.DisposeAsync().AsTask()));
    }

    private static SharedRoute Take(WitnessEntry witness) => new(witness, ClusterLimits.Default, ConnectTimeout, _ => { });
}
