using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Bft.Client.Tests.Support;
using Bft.Node.Tests.Support;
using Bft.Protocol;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client.Tests.Connections;

public sealed class RouteTests
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_witness_that_takes_no_second_call_on_a_connection_does_not_get_one_more_each_time()
    {
        await using MiserlyWitness witness = new();
        using Route route = new(witness.Entry, ClusterLimits.Default, ConnectTimeout, _ => { });

        for (int i = 0; i < Dialer.ConnectionsMax + 10; i++)
        {
            using AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> call = route.Client.Publish(new CallOptions());
            await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext(Clients.Deadline));
        }

        Assert.InRange(witness.Open, 1, Dialer.ConnectionsMax);
    }

    [Fact]
    public async Task A_connection_that_was_closed_counts_no_more()
    {
        using TcpListener witness = new(IPAddress.Loopback, 0);
        witness.Start();
        DnsEndPoint address = new("127.0.0.1", ((IPEndPoint)witness.LocalEndpoint).Port);
        Dialer dialer = new(null);

        for (int i = 0; i <= Dialer.ConnectionsMax; i++)
        {
            await using Stream connection = await dialer.ConnectAsync(address, Clients.Deadline);
            using TcpClient accepted = await witness.AcceptTcpClientAsync(Clients.Deadline);
            connection.WriteByte((byte)i);
            await connection.FlushAsync();
            Assert.Equal((byte)i, accepted.GetStream().ReadByte());
        }
    }

    [Fact]
    public async Task A_connection_whose_other_end_is_gone_is_noticed_whatever_calls_are_on_it()
    {
        using TcpListener witness = new(IPAddress.Loopback, 0);
        witness.Start();

        await using Stream connection = await new Dialer(null).ConnectAsync(new DnsEndPoint("127.0.0.1", ((IPEndPoint)witness.LocalEndpoint).Port), Clients.Deadline);

        Socket socket = Assert.IsType<NetworkStream>(connection).Socket;
        Assert.NotEqual(0, socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive));
        Assert.Equal(10, socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime));
        byte[] unanswered = new byte[sizeof(int)];
        socket.GetRawSocketOption(6, 18, unanswered); // TCP_USER_TIMEOUT
        Assert.Equal(20_000, BitConverter.ToInt32(unanswered));
    }

    [Fact]
    public async Task A_witness_is_spoken_to_by_TLS_1_3_and_nothing_older()
    {
        await using LocalCluster cluster = new(); // none of its witnesses runs
        string home = Path.GetDirectoryName(cluster.OptionsOf(0).KeyFile)!;
        using X509Certificate2 pem = X509Certificate2.CreateFromPemFile(Path.Combine(home, "tls.crt"), Path.Combine(home, "tls.key"));
        using X509Certificate2 certificate = X509CertificateLoader.LoadPkcs12(pem.Export(X509ContentType.Pkcs12), null);
        SslServerAuthenticationOptions older = new() { ServerCertificate = certificate, EnabledSslProtocols = SslProtocols.Tls12, ApplicationProtocols = [SslApplicationProtocol.Http2] };
        using TcpListener listener = new(IPAddress.Loopback, cluster.File.Witnesses[0].Address.Port);
        listener.Start();
        using Route route = new(cluster.File.Witnesses[0], ClusterLimits.Default, ConnectTimeout, _ => { });
        Task asking = AskAsync();
        using TcpClient accepted = await listener.AcceptTcpClientAsync().WaitAsync(LocalCluster.Patience);
        await using SslStream tls = new(accepted.GetStream());

        Exception refused = await Assert.ThrowsAnyAsync<Exception>(() => tls.AuthenticateAsServerAsync(older).WaitAsync(LocalCluster.Patience));
        Assert.True(refused is AuthenticationException or IOException, $"{refused}");
        await Assert.ThrowsAsync<RpcException>(() => asking.WaitAsync(LocalCluster.Patience));

        async Task AskAsync() => await route.Client.InfoAsync(new CallOptions());
    }
}
