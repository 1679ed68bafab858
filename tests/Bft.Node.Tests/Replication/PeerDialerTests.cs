using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Node.Tests.Replication;

public sealed class PeerDialerTests : IAsyncDisposable
{
    private readonly LocalCluster _cluster = new();
    private readonly NodeIdentity _identity;
    private readonly PeerDialer _dialer;

    public PeerDialerTests()
    {
        _identity = NodeIdentity.Load(_cluster.OptionsOf(0));
        _dialer = new PeerDialer(_identity, EdgeLimits.Default, new NodeLog(TextWriter.Null, _identity.Index), TimeProvider.System);
    }

    public async ValueTask DisposeAsync()
    {
        _identity.Dispose();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task Why_a_hello_is_refused_is_told_though_the_request_was_reset_before_its_write_was_over()
    {
        ScriptedReplies<IFetchReply> replies = new();
        replies.Add(new ChallengeFrame(default));
        replies.End(new RpcException(new Status(StatusCode.PermissionDenied, "not in cluster.yaml")));
        using PeerChannel channel = _dialer.ChannelTo(new WitnessIndex(1));

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => _dialer.OpenAsync(Call(new ScriptedRequests<IFetchRequest>(isReset: true), replies), channel));

        Assert.Equal((StatusCode.PermissionDenied, "not in cluster.yaml"), (refused.StatusCode, refused.Status.Detail));
    }

    [Fact]
    public async Task A_session_is_open_when_the_peer_says_so_and_not_before()
    {
        ScriptedRequests<IFetchRequest> requests = new(isReset: false);
        ScriptedReplies<IFetchReply> replies = new();
        replies.Add(new ChallengeFrame(Sha256.Hash([1])));
        using PeerChannel channel = _dialer.ChannelTo(new WitnessIndex(1));
        Task opening = _dialer.OpenAsync(Call(requests, replies), channel);

        Assert.Equal(_identity.Signer.PublicKey, Assert.IsType<HelloFrame>(await requests.Written.WaitAsync(LocalCluster.Patience)).Client);
        Assert.False(opening.IsCompleted);
        replies.Add(WelcomeFrame.Instance);
        await opening.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task A_peer_is_spoken_to_under_the_TLS_key_that_cluster_yaml_names_now_and_under_no_other()
    {
        Digest pin = _cluster.File.Witnesses[1].Pin;
        await _cluster.StartAsync(1);
        using (PeerChannel named = _dialer.ChannelTo(new WitnessIndex(1)))
        {
            await new WitnessClient(named.Calls).InfoAsync(new CallOptions());
            Assert.Equal(pin, named.Pin);
        }

        string yaml = await File.ReadAllTextAsync(_cluster.ClusterPath);
        await File.WriteAllTextAsync(_cluster.ClusterPath, yaml.Replace(pin.ToString(), Sha256.Hash([1]).ToString(), StringComparison.Ordinal));
        _identity.Reload(_cluster.OptionsOf(0));

        using PeerChannel other = _dialer.ChannelTo(new WitnessIndex(1));
        await Assert.ThrowsAsync<RpcException>(async () => await new WitnessClient(other.Calls).InfoAsync(new CallOptions()));
        Assert.Equal(default, other.Pin);
    }

    private static AsyncDuplexStreamingCall<IFetchRequest, IFetchReply> Call(ScriptedRequests<IFetchRequest> requests, ScriptedReplies<IFetchReply> replies) =>
        new(requests, replies, Task.FromResult<Metadata>([]), () => default, () => [], () => { });

    [Fact]
    public async Task A_peer_is_spoken_to_by_TLS_1_3_and_nothing_older()
    {
        string home = Path.GetDirectoryName(_cluster.OptionsOf(1).KeyFile)!;
        using X509Certificate2 pem = X509Certificate2.CreateFromPemFile(Path.Combine(home, "tls.crt"), Path.Combine(home, "tls.key"));
        using X509Certificate2 certificate = X509CertificateLoader.LoadPkcs12(pem.Export(X509ContentType.Pkcs12), null);
        SslServerAuthenticationOptions older = new() { ServerCertificate = certificate, EnabledSslProtocols = SslProtocols.Tls12, ApplicationProtocols = [SslApplicationProtocol.Http2] };
        using TcpListener listener = new(IPAddress.Loopback, _cluster.File.Witnesses[1].Address.Port);
        listener.Start();
        using PeerChannel channel = _dialer.ChannelTo(new WitnessIndex(1));
        Task asking = AskAsync();
        using TcpClient accepted = await listener.AcceptTcpClientAsync().WaitAsync(LocalCluster.Patience);
        await using SslStream tls = new(accepted.GetStream());

        Exception refused = await Assert.ThrowsAnyAsync<Exception>(() => tls.AuthenticateAsServerAsync(older).WaitAsync(LocalCluster.Patience));
        Assert.True(refused is AuthenticationException or IOException, $"{refused}");
        await Assert.ThrowsAsync<RpcException>(() => asking.WaitAsync(LocalCluster.Patience));

        async Task AskAsync() => await new WitnessClient(channel.Calls).InfoAsync(new CallOptions());
    }
}
