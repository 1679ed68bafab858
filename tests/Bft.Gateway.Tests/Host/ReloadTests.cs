using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using MQTTnet.Packets;
using MQTTnet.Protocol;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ReloadTests(GatewayCluster cluster) : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-reload-").FullName;
    private readonly ReloadRequest _reload = new();

    [Fact]
    public async Task A_reload_of_the_users_ends_only_the_connections_that_have_lost_their_login_or_a_right()
    {
        string path = Path.Combine(_folder, "users.yaml"), same = Hash("old");
        Write(("stays", same, "*"), ("removed", same, "*"), ("rotated", same, "*"), ("narrowed", same, "*"));
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { Users = UserFile.Load(path), UsersPath = path, Reload = _reload });
        RawMqtt[] clients = await Task.WhenAll(
            new[] { "stays", "removed", "rotated", "narrowed" }.Select(name => ConnectAsync(name, "old")));
        await Task.WhenAll(clients.Select(client => client.SubscribeAsync("#")));
        gateway.Http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("removed:old"u8));
        await using Stream events = await gateway.Http.GetStreamAsync($"/topics/{gateway.Name}");
        Task<HttpStatusCode> fetch = gateway.PostAsync($"/queues/{gateway.Name}?group=reloaded&timeout=90s");

        await File.WriteAllTextAsync(path, "users: 7");
        _reload.Set();
        await gateway.LogsAsync("Could not reload");
        File.Delete(path);
        _reload.Set();
        await gateway.LogsAsync("Could not reload", times: 2);
        await clients[1].PingAsync();
        Write(("stays", same, "*"), ("rotated", Hash("new"), "*"), ("narrowed", same, "other"), ("added", same, "*"));
        _reload.Set();

        await events.CopyToAsync(Stream.Null);
        foreach (RawMqtt ended in clients[1..])
        {
            Assert.Equal(MqttDisconnectReasonCode.NotAuthorized, (await ended.ReadAsync<MqttDisconnectPacket>()).ReasonCode);
        }

        await gateway.PublishAsOtherAsync(Of("", "job"));
        Assert.Equal(["job"], await clients[0].TakeAsync(1));
        Assert.Equal(HttpStatusCode.Forbidden, await fetch);
        RawMqtt[] again = [await ConnectAsync("rotated", "old"), await ConnectAsync("rotated", "new"), await ConnectAsync("narrowed", "old"), await ConnectAsync("added", "old")];
        Assert.Equal(
            [(false, false), (true, true), (true, false), (true, false)],
            again.Select(client => (client.Answer.ReasonCode == MqttConnectReasonCode.Success, client.Answer.IsSessionPresent)));
        using RawMqtt heir = await gateway.ConnectAsync("removed", isDurable: true, Login("added", "old"));
        Assert.Equal((MqttConnectReasonCode.Success, false), (heir.Answer.ReasonCode, heir.Answer.IsSessionPresent));
        Array.ForEach([.. clients, .. again], client => client.Dispose());

        Task<RawMqtt> ConnectAsync(string name, string password) =>
            gateway.ConnectAsync(name, isDurable: true, Login(name, password));

        void Write(params (string Name, string Hash, string Read)[] users) => File.WriteAllLines(
            path, ["users:", .. users.Select(user => $"  - {{name: {user.Name}, password: '{user.Hash}', read: ['{user.Read}']}}")]);
    }

    [Fact]
    public async Task Both_listeners_present_a_new_certificate_and_keep_the_old_one_while_its_key_does_not_fit()
    {
        (string certificate, string key) = (Path.Combine(_folder, "tls.crt"), Path.Combine(_folder, "tls.key"));
        (string Certificate, string Key) first = Make("first"), second = Make("second");
        await File.WriteAllTextAsync(certificate, first.Certificate);
        await File.WriteAllTextAsync(key, first.Key);
        await using LocalGateway gateway = await cluster.StartAsync(options => options with
        {
            Certificates = Access.LoadCertificates(certificate, key),
            CertificatePaths = (certificate, key),
            Reload = _reload,
        });

        await File.WriteAllTextAsync(certificate, second.Certificate);
        _reload.Set();
        await gateway.LogsAsync("Could not reload");
        await ExpectAsync(first.Certificate);
        await File.WriteAllTextAsync(key, second.Key);
        _reload.Set();
        await gateway.LogsAsync("Reloaded");
        await ExpectAsync(second.Certificate);

        using RSA weak = RSA.Create(512);
        using X509Certificate2 unusable = new CertificateRequest("CN=weak", weak, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        await ReplaceAsync((unusable.ExportCertificatePem(), weak.ExportPkcs8PrivateKeyPem()));
        await gateway.LogsAsync("Could not reload", times: 2);
        await ExpectAsync(second.Certificate);
        await ReplaceAsync(Make("expired", daysLeft: -1));
        await gateway.LogsAsync("clients will refuse it");

        async Task ReplaceAsync((string Certificate, string Key) next)
        {
            await File.WriteAllTextAsync(certificate, next.Certificate);
            await File.WriteAllTextAsync(key, next.Key);
            _reload.Set();
        }

        async Task ExpectAsync(string expected)
        {
            foreach (int port in new[] { gateway.MqttPort, gateway.Http.BaseAddress!.Port })
            {
                using TcpClient socket = new();
                await socket.ConnectAsync(IPAddress.Loopback, port);
                await using SslStream tls = new(socket.GetStream(), false, (_, shown, _, _) => ((X509Certificate2)shown!).ExportCertificatePem() == expected);
                Assert.Null(await Record.ExceptionAsync(() => tls.AuthenticateAsClientAsync("localhost")));
            }
        }
    }

    [Fact]
    public async Task With_TLS_one_connection_of_HTTP_2_carries_event_streams_up_to_the_limit_on_connections()
    {
        (string certificate, string key) = (Path.Combine(_folder, "h2.crt"), Path.Combine(_folder, "h2.key"));
        (string Certificate, string Key) made = Make("h2");
        await File.WriteAllTextAsync(certificate, made.Certificate);
        await File.WriteAllTextAsync(key, made.Key);
        await using LocalGateway gateway = await cluster.StartAsync(options => options with
        {
            Certificates = Access.LoadCertificates(certificate, key),
            Limits = new Limits { Connections = 8 },
        });
        using SocketsHttpHandler handler = new() { UseProxy = false, MaxConnectionsPerServer = 1 };
        handler.SslOptions.RemoteCertificateValidationCallback =
            (_, shown, _, _) => ((X509Certificate2)shown!).ExportCertificatePem() == made.Certificate;
        using HttpClient browser = new(handler) { BaseAddress = gateway.Http.BaseAddress, DefaultRequestVersion = HttpVersion.Version20 };

        List<HttpResponseMessage> streams = [];
        while (streams.Count < 9)
        {
            streams.Add(await browser.GetAsync($"/topics/{gateway.Name}", HttpCompletionOption.ResponseHeadersRead));
        }

        Assert.All(streams[..8], stream => Assert.Equal((HttpStatusCode.OK, HttpVersion.Version20), (stream.StatusCode, stream.Version)));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, streams[8].StatusCode);
        streams.ForEach(stream => stream.Dispose());
    }

    [Fact]
    public async Task Wrong_passwords_for_other_names_do_not_keep_a_user_waiting()
    {
        UserFile users = UserFile.Parse($"users: [{{name: a, password: '{Hash("right")}'}}]", "users.yaml");
        using CancellationTokenSource done = new();
        Task[] guesses = [.. Enumerable.Range(0, 1000).Select(i => users.AuthenticateAsync($"guess{i}", [1], done.Token))];

        Assert.NotNull(await users.AuthenticateAsync("a", "right"u8.ToArray(), CancellationToken.None));

        Assert.False(guesses[^1].IsCompleted);
        await done.CancelAsync();
    }

    [Fact]
    public async Task A_wrong_password_that_is_repeated_is_refused_without_another_hash()
    {
        UserFile users = UserFile.Parse($"users: [{{name: a, password: '{Hash("right")}'}}]", "users.yaml");
        Assert.Null(await users.AuthenticateAsync("a", [1], CancellationToken.None));

        Task<User?> again = users.AuthenticateAsync("a", [1], CancellationToken.None);

        Assert.True(again.IsCompleted);
        Assert.Null(await again);
    }

    [Fact]
    public void A_standby_that_takes_over_knows_no_user_who_was_removed_while_it_waited()
    {
        string path = Path.Combine(_folder, "users.yaml");
        File.WriteAllText(path, $"users: [{{name: removed, password: '{Hash("old")}'}}]");
        GatewayOptions options = new()
        {
            Topics = [],
            Log = TextWriter.Null,
            Users = UserFile.Load(path),
            UsersPath = path,
            Secrets = new Storage.FileWatch(path),
        };
        Access access = new(options, Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance);
        File.WriteAllText(path, $"users: [{{name: added, password: '{Hash("new")}'}}]");

        access.ReloadBeforeServing();

        Assert.Null(access.Find("removed"));
        Assert.NotNull(access.Find("added"));
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private static string Hash(string password) =>
        PasswordHash.Of(Encoding.UTF8.GetBytes(password), PasswordHash.IterationsMin).ToString();

    private static (string Certificate, string Key) Make(string name, int daysLeft = 1)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-2), DateTimeOffset.UtcNow.AddDays(daysLeft));
        return (certificate.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem());
    }
}
