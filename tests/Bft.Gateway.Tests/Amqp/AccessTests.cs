using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RabbitMQ.Client;
using RabbitMQ.Client.Exceptions;

namespace Bft.Gateway.Tests.Amqp;

[Collection(GatewayClusterCollection.Name)]
public sealed class AccessTests(GatewayCluster cluster) : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-amqp-users-").FullName;

    [Fact]
    public async Task Users_log_in_over_TLS_have_only_their_rights_and_are_closed_when_they_are_removed()
    {
        string path = Path.Combine(_folder, "users.yaml"),
            hash = PasswordHash.Of("pässword"u8.ToArray(), PasswordHash.IterationsMin).ToString();
        string[] users =
        [
            "users:", Line("writer", "publish"), Line("reader", "read"), $"  - {{name: nobody, password: '{hash}'}}",
            Line("shovel", "impersonator: true, publish"),
        ];
        await File.WriteAllLinesAsync(path, users);
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        ReloadRequest reload = new();
        await using LocalGateway gateway = await cluster.StartAsync(options =>
            options.WithAmqp() with { Users = UserFile.Load(path), UsersPath = path, Reload = reload, Certificates = [certificate] });

        await using IConnection writer = await ConnectAsync("writer"), reader = await ConnectAsync("reader");
        IChannel writing = await writer.CreateChannelAsync(new(true, true)),
            reading = await reader.CreateChannelAsync(new(true, true));
        await writing.QueueDeclareAsync("q", durable: true, exclusive: false, autoDelete: false);
        await writing.BasicPublishAsync("", "q", false, new BasicProperties { UserId = "writer" }, "job"u8.ToArray());
        BasicGetResult job = (await reading.BasicGetAsync("q", autoAck: true))!;
        Assert.Equal(("job", "writer"), (Encoding.UTF8.GetString(job.Body.Span), job.BasicProperties.UserId));
        await PublishAsAnnAsync(await ConnectAsync("shovel"));
        Assert.Equal("ann", (await reading.BasicGetAsync("q", autoAck: true))!.BasicProperties.UserId);
        Assert.Equal(406, await CodeOfAsync(() => PublishAsAnnAsync(writer)));
        Assert.Equal(403, await CodeOfAsync(() => writing.BasicGetAsync("q", autoAck: true)));
        Assert.Equal(403, await CodeOfAsync(async () => await (await writer.CreateChannelAsync()).QueuePurgeAsync("q")));
        Assert.Equal(403, await CodeOfAsync(() => reading.BasicPublishAsync("", "q", "job"u8.ToArray()).AsTask()));
        Assert.Equal(403, await CodeOfAsync(async () => await (await ConnectAsync("nobody")).CreateChannelAsync()));
        Assert.Equal(
            530, await CodeOfAsync(async () => await (await ConnectAsync("reader", host: "other")).CreateChannelAsync()));
        Assert.IsType<AuthenticationFailureException>(
            (await Record.ExceptionAsync(() => ConnectAsync("reader", "wrong")))?.InnerException);

        await File.WriteAllLinesAsync(path, users[..2]);
        reload.Set();
        await LocalGateway.UntilAsync(() => !reader.IsOpen);
        Assert.Equal((320, true), (reader.CloseReason!.ReplyCode, writer.IsOpen));

        static async Task PublishAsAnnAsync(IConnection connection) => await (await connection.CreateChannelAsync(new(true, true)))
            .BasicPublishAsync("", "q", false, new BasicProperties { UserId = "ann" }, "job"u8.ToArray());

        string Line(string name, string right) => $"  - {{name: {name}, password: '{hash}', {right}: ['*']}}";

        Task<IConnection> ConnectAsync(string name, string password = "pässword", string host = "/") => new ConnectionFactory
        {
            HostName = "127.0.0.1",
            Port = gateway.AmqpPort,
            UserName = name,
            Password = password,
            VirtualHost = host,
            AutomaticRecoveryEnabled = false,
            Ssl = new("localhost", enabled: true)
            {
                CertificateValidationCallback = (_, shown, _, _) => certificate.Equals(shown),
            },
        }.CreateConnectionAsync();
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private static async Task<int?> CodeOfAsync(Func<Task> call) => await Record.ExceptionAsync(call) is var error
        ? (error as OperationInterruptedException
            ?? error?.InnerException as OperationInterruptedException)?.ShutdownReason?.ReplyCode
        : null;
}
