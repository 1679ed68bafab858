using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using Bft.Cli.Tests.Gateway;
using Bft.Cli.Tests.Support;
using Bft.Gateway.Tests;
using MQTTnet.Packets;

namespace Bft.Cli.Tests.Secrets;

/// <summary>Runs a gateway whose users have the rights of the clients with their names, and tries its routes as each of them.</summary>
internal sealed class GatewayRoutes(TestCluster cluster, SecretBook book, string[] users)
{
    public const string Identity = "edge";

    private const string Password = "made-up";

    private static readonly TimeSpan ReadingTime = TimeSpan.FromSeconds(1.5);

    public async Task RunAsync(string topic, string group)
    {
        string hash = (await BftProcess.RunAsync(Encoding.UTF8.GetBytes(Password), ["gateway", "password", "--iterations", "10000"])).Output.Trim();
        IEnumerable<string> entries = users.Select(user =>
            $"  - {{name: {user}, password: '{hash}', publish: ['*'], read: ['dead/*'{(book.MayRead(user, topic) ? $", {topic}" : "")}]}}\n");
        string file = cluster.Write("users.yaml", Encoding.UTF8.GetBytes($"users:\n{string.Concat(entries)}"));
        using TestGateway gateway = await new TestGateway(
            cluster, "--identity", Identity, "--users", file, "--topic", topic, "--topic", "dead/*").StartAsync();

        // The posts run at once, so that they could share a batch.
        (string User, string Secret)[] posts = [.. users.SelectMany(user => Enumerable.Range(0, 3).Select(_ => (user, book.Make(user, topic))))];
        string?[] positions = await Task.WhenAll(posts.Select(post => PostAsync(gateway, post.User, topic, post.Secret)));
        string[] paths =
        [
            .. ((string[])[topic, $"dead/{group}"]).SelectMany(name => (string[])[$"topics/{name}", $"proofs/{name}"]),
            .. positions.OfType<string>().Take(2).Select(position => $"topics/{topic}/receipts/{position}"),
        ];
        await Task.WhenAll(users.SelectMany(user => paths.Select(path => GetAsync(gateway, user, path))));
        foreach (string user in users)
        {
            await ReadRetainedAsync(gateway, user, topic);
        }
    }

    private static HttpClient ClientOf(TestGateway gateway, string user) => new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new Uri($"http://127.0.0.1:{gateway.HttpPort}/"),
        DefaultRequestHeaders =
        {
            Authorization = new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{Password}"))),
        },
    };

    /// <summary>Returns the message's position, or null if it was refused.</summary>
    private async Task<string?> PostAsync(TestGateway gateway, string user, string topic, string secret)
    {
        using HttpClient http = ClientOf(gateway, user);
        using StringContent body = new(secret);
        using HttpResponseMessage answer = await http.PostAsync(new Uri($"topics/{topic}?receipt&subject={secret}", UriKind.Relative), body);
        if (!answer.IsSuccessStatusCode)
        {
            return null;
        }

        JsonElement posted = JsonElement.Parse(await answer.Content.ReadAsStringAsync());
        book.Check(user, "POST", topic, posted.GetProperty("receipt").GetBytesFromBase64());
        return $"{posted.GetProperty("stream")}:{posted.GetProperty("sequence")}:{posted.GetProperty("position")}";
    }

    private async Task GetAsync(TestGateway gateway, string user, string path)
    {
        using HttpClient http = ClientOf(gateway, user);
        using HttpResponseMessage answer = await http.GetAsync(new Uri(path, UriKind.Relative), HttpCompletionOption.ResponseHeadersRead);
        using CancellationTokenSource stop = new(ReadingTime);
        using MemoryStream got = new();
        await answer.Content.CopyToAsync(got, stop.Token).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        book.Check(user, $"GET {path.Split('/')[0]}", path, got.ToArray());
    }

    /// <summary>Leaves a retained secret, and reads those of the others. The answer to the ping follows them.</summary>
    private async Task ReadRetainedAsync(TestGateway gateway, string user, string topic)
    {
        using RawMqtt client = await RawMqtt.ConnectAsync(gateway, user, change: connect =>
        {
            connect.Username = user;
            connect.Password = Encoding.UTF8.GetBytes(Password);
        });
        MqttPublishPacket retained = RawMqtt.Publish($"{topic}/{user}", book.Make(user, topic));
        retained.Retain = true;
        await client.PublishAsync(retained);
        await client.SubscribeAsync("#");
        await Task.Delay(200);
        await client.SendAsync(MqttPingReqPacket.Instance);
        while (await client.ReadAnyAsync() is MqttPublishPacket message)
        {
            book.Check(user, "MQTT", message.Topic, Encoding.UTF8.GetBytes(message.Topic + RawMqtt.TextOf(message)));
        }
    }
}
