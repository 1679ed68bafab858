using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Gateway.Tests;

/// <summary>A new protocol needs only its entry, so these tests plug <see cref="TodoProtocol"/> into an unchanged gateway.</summary>
[Collection(GatewayClusterCollection.Name)]
public sealed class OtherProtocolTests(GatewayCluster cluster)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task A_protocol_publishes_reads_a_feed_and_keeps_its_state_over_a_restart_and_a_takeover()
    {
        await using LocalGateway first = await cluster.StartAsync(options => WithTodo(options, IPAddress.Loopback));
        Assert.Equal("ok", await CallAsync(first, "put milk"));
        Assert.Equal("ok", await CallAsync(first, "put eggs"));
        Assert.Equal("1: milk", await CallAsync(first, "take"));

        await first.RestartAsync();
        Assert.Equal("2: eggs", await CallAsync(first, "take"));

        await using LocalGateway second = first.Twin(isStandby: true);
        Task active = second.StartAsync();
        await second.LogsAsync("Waiting as a standby");
        Assert.Equal(HttpStatusCode.OK, await first.PostAsync($"/topics/{first.Name}", "tea"));
        await first.StopAsync();
        await active;
        Assert.Equal("3: tea", await CallAsync(second, "take"));
        Assert.Contains("todo", await second.SavedKindsAsync(), StringComparer.Ordinal);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task U2_a_topic_keeps_what_a_protocol_needs_and_deletes_what_it_is_done_with()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["other"], Organisations = ["acme"] });
        string path = Path.Combine(Path.GetDirectoryName(witnesses.ClusterFilePath)!, "todo", "identity.key");
        byte[] seed = RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength);
        KeyFile.Create(path, seed);
        using Ed25519Signer key = new(seed);
        BftClient admin = witnesses.Connect("admin@acme");
        await admin.Directory.ChangeAsync(edit => edit.AddClient(DirectoryClient.Sign("todo@acme", key, admin.Cluster.Committee.Cluster)));
        await admin.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("list", ["*"], ["*"])));
        await admin.Directory.ChangeAsync(edit => edit.KeepUntilDone("list", ["todo"]));
        await using LocalGateway gateway = new(witnesses, "list", options => WithTodo(options, IPAddress.Loopback)) { KeyFile = path };
        await gateway.StartAsync();
        await CallAsync(gateway, "put milk");
        await CallAsync(gateway, "put eggs");

        Assert.Equal("1: milk", await CallAsync(gateway, "take"));
        using CancellationTokenSource deadline = new(Deadline);
        while ((await gateway.Client.GetStreamsAsync(new Topic("list"), null, deadline.Token)).Any(stream => stream.Start.IsFirst))
        {
            await Task.Delay(100, deadline.Token);
        }

        await gateway.RestartAsync();
        Assert.Equal("2: eggs", await CallAsync(gateway, "take"));
    }

    [Fact]
    public void The_address_of_any_protocol_must_be_loopback_without_users_and_TLS()
    {
        GatewayOptions options = new() { Topics = [new Topic("list")], Log = TextWriter.Null };

        Assert.Null(WithTodo(options, IPAddress.Loopback).WhyIllegal());
        Assert.Contains("is not a loopback address", WithTodo(options, IPAddress.Any).WhyIllegal(), StringComparison.Ordinal);
    }

    private static GatewayOptions WithTodo(GatewayOptions options, IPAddress address) =>
        options with { OtherProtocols = [ProtocolEntry.Of<TodoProtocol>("--todo", new IPEndPoint(address, 0))] };

    private static async Task<string?> CallAsync(LocalGateway gateway, string line)
    {
        using CancellationTokenSource deadline = new(Deadline);
        string port = Regex.Matches(gateway.Log, @" and todo://127\.0\.0\.1:(\d+)")[^1].Groups[1].Value;
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, int.Parse(port, CultureInfo.InvariantCulture), deadline.Token);
        await client.GetStream().WriteAsync(Encoding.UTF8.GetBytes($"{line}\n"), deadline.Token);
        using StreamReader answer = new(client.GetStream());
        return await answer.ReadLineAsync(deadline.Token);
    }
}
