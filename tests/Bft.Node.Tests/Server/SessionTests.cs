using System.Diagnostics;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Server;

public sealed class SessionTests : IAsyncLifetime
{
    private readonly LocalCluster _cluster = new();

    public async ValueTask InitializeAsync() => await _cluster.StartAsync(0);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    public static TheoryData<string> Lies => ["pin", "nonce", "witness", "cluster"];

    [Theory]
    [MemberData(nameof(Lies))]
    public async Task A_hello_for_another_connection_or_party_is_refused(string lie)
    {
        using TestConnection connection = new(_cluster, 0);
        Digest other = new(RandomNumberGenerator.GetBytes(Digest.Length));
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.OpenAsync(connection.Witness.Status(new CallOptions()), _cluster.Reader, statement => lie switch
        {
            "pin" => statement with { Pin = other },
            "nonce" => statement with { Nonce = other },
            "witness" => statement with { Witness = new Protocol.Membership.WitnessIndex(1) },
            _ => statement with { Cluster = new ClusterId(other) },
        }));
        Assert.Equal(StatusCode.Unauthenticated, refused.StatusCode);
    }

    [Fact]
    public async Task A_hello_that_was_good_once_is_refused_on_the_next_call()
    {
        using TestConnection connection = new(_cluster, 0);
        HelloStatement? used = null;
        using (await connection.OpenAsync(connection.Witness.Status(new CallOptions()), _cluster.Reader, statement => (used = statement).Value))
        {
        }

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() =>
            connection.OpenAsync(connection.Witness.Status(new CallOptions()), _cluster.Reader, _ => used!.Value));
        Assert.Equal(StatusCode.Unauthenticated, refused.StatusCode);
    }

    [Fact]
    public async Task A_key_that_cluster_yaml_does_not_name_is_refused()
    {
        using TestConnection connection = new(_cluster, 0);
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.StatusAsync(_cluster.Stranger));
        Assert.Equal(StatusCode.PermissionDenied, refused.StatusCode);
        Assert.Contains(_cluster.Stranger.PublicKey.ToString(), refused.Status.Detail, StringComparison.Ordinal);
        await _cluster[0].WhenLogged(refused.Status.Detail); // the operator is who can add it
    }

    [Fact]
    public async Task Only_witnesses_may_exchange()
    {
        using TestConnection connection = new(_cluster, 0);
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.OpenAsync(connection.Peer.Exchange(new CallOptions()), _cluster.Publisher));
        Assert.Equal(StatusCode.PermissionDenied, refused.StatusCode);
        using TestCall<IExchangeRequest, IExchangeReply> peer = await connection.OpenAsync(connection.Peer.Exchange(new CallOptions()), _cluster.WitnessSigner(1));
    }

    [Fact]
    public async Task A_silent_client_is_let_go()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { HelloTimeout = TimeSpan.FromMilliseconds(200) } });
        using TestConnection connection = new(_cluster, 0);
        using TestCall<IStatusRequest, IStatusReply> call = new(connection.Witness.Status(new CallOptions()));
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => call.NextAsync<WelcomeFrame>());
        Assert.Equal(StatusCode.Unauthenticated, refused.StatusCode);
    }

    [Fact]
    public async Task A_connection_on_which_nobody_says_anything_ends()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { HelloTimeout = TimeSpan.FromHours(1), UnauthenticatedTimeout = TimeSpan.Zero } });
        using Socket silent = new(SocketType.Stream, ProtocolType.Tcp);
        await silent.ConnectAsync(_cluster.File.Witnesses[0].Address.Host, _cluster.File.Witnesses[0].Address.Port);

        try
        {
            Assert.Equal(0, await silent.ReceiveAsync(new byte[1]).WaitAsync(LocalCluster.Patience));
        }
        catch (SocketException reset) when (reset.SocketErrorCode == SocketError.ConnectionReset)
        {
            // That is an end, too.
        }
    }

    [Fact]
    public async Task Calls_of_one_key_are_capped()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { SessionsPerIdentityMax = 1 } });
        using TestConnection connection = new(_cluster, 0);
        using (await connection.PublishAsync(_cluster.Publisher))
        {
            RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.PublishAsync(_cluster.Publisher));
            Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        }

        // Neither the one that ended nor the one that was refused keeps a place.
        long begun = Stopwatch.GetTimestamp();
        for (bool isFree = false; !isFree; await Task.Delay(10))
        {
            try
            {
                using TestCall<IPublishRequest, IPublishReply> next = await connection.PublishAsync(_cluster.Publisher);
                isFree = true;
            }
            catch (RpcException) when (Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience)
            {
                // The witness has not heard of the end yet.
            }
        }
    }

    [Fact]
    public async Task A_key_with_many_calls_leaves_half_of_all_to_the_keys_with_few()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { CallsMax = 24, SessionsAssured = 2 } });
        using TestConnection connection = new(_cluster, 0);
        List<IDisposable> calls = [];

        RpcException refused = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (true)
            {
                calls.Add(await connection.PublishAsync(_cluster.Publisher));
            }
        });

        // The peers have up to three of the twelve.
        Assert.InRange(calls.Count, 9, 12);
        Assert.Contains("perKeyMax", refused.Status.Detail, StringComparison.Ordinal);
        using TestConnection other = new(_cluster, 0);
        calls.Add(await other.PublishAsync(_cluster.Reader));
        calls.Add(await other.PublishAsync(_cluster.Reader));
        calls.ForEach(call => call.Dispose());
    }

    /// <summary>An application that opens more publishers than a key may have would be shut out with all of them, for longer and longer.</summary>
    [Fact]
    public async Task To_ask_for_a_place_again_and_again_is_no_offence()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { SessionsPerIdentityMax = 1, OffencesMax = 2 * Offence.Unfinished } });
        using TestConnection connection = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> open = await connection.PublishAsync(_cluster.Publisher);
        for (int i = 0; i < 5; i++)
        {
            RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.PublishAsync(_cluster.Publisher));
            Assert.Contains("open calls", refused.Status.Detail, StringComparison.Ordinal);
            Assert.Equal("1", refused.Trailers.Get("bft-open-max")?.Value);
        }
    }

    [Fact]
    public async Task A_connection_too_many_takes_no_place_of_its_keys_calls()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { ConnectionsPerIdentityMax = 1, SessionsPerIdentityMax = 2 } });
        using TestConnection first = new(_cluster, 0);
        using TestConnection second = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> call = await first.PublishAsync(_cluster.Publisher);

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => second.PublishAsync(_cluster.Publisher));

        Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        using TestCall<IPublishRequest, IPublishReply> next = await first.PublishAsync(_cluster.Publisher);
    }

    [Fact]
    public async Task A_key_that_misbehaved_opens_no_session_until_its_ban_is_over()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { OffencesMax = 10, BanMin = options.Edge.BanMax } });
        using TestPublisher publisher = await new TestPublisher(_cluster).ConnectAsync(0);
        await publisher.SendAsync(publisher.Append() with { Signature = new Signature(RandomNumberGenerator.GetBytes(Signature.Length)) });
        await Assert.ThrowsAsync<RpcException>(() => publisher.Calls[0].NextAsync<AcksFrame>());
        using TestConnection connection = new(_cluster, 0);

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.StatusAsync(_cluster.Publisher));

        Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        Assert.Matches(@"is banned for another (600|5\d\d) s", refused.Status.Detail);
        await connection.StatusAsync(_cluster.Reader);
    }

    [Fact]
    public async Task Who_names_a_key_without_having_it_is_held_off_and_the_key_is_not()
    {
        using TestConnection own = new(_cluster, 0);
        await own.StatusAsync(_cluster.Publisher);
        using TestConnection liar = new(_cluster, 0);
        for (int i = 0; i < EdgeLimits.Default.OffencesMax / Offence.Hostile + 1; i++)
        {
            await Assert.ThrowsAsync<RpcException>(() => liar.OpenAsync(liar.Witness.Status(new CallOptions()), _cluster.Publisher, statement => statement with { Nonce = default }));
        }

        await _cluster[0].WhenLogged("tried to authenticate with invalid signatures");
        await own.StatusAsync(_cluster.Publisher);
    }

    [Fact]
    public async Task A_subscription_that_may_not_be_ends_with_the_reason()
    {
        using TestConnection connection = new(_cluster, 0);
        StartFrame start = new(new Topic("short"), StartPosition.Earliest, [], WithBodies: true);
        using TestCall<ISubscribeRequest, ISubscribeReply> forbidden = await connection.SubscribeAsync(_cluster.Publisher, start);
        using TestCall<ISubscribeRequest, ISubscribeReply> odd = await connection.OpenAsync(connection.Witness.Subscribe(new CallOptions()), _cluster.Reader);
        await odd.WriteAsync(new HelloFrame(_cluster.Reader.PublicKey, default));

        Assert.Equal(EndReason.NotAllowed, Assert.IsType<EndFrame>(await forbidden.NextAsync()).Reason);
        Assert.Equal(EndReason.Malformed, Assert.IsType<EndFrame>(await odd.NextAsync()).Reason);
        Assert.Null(await forbidden.NextAsync());
    }

    [Fact]
    public async Task R6_a_subscription_that_ends_with_the_witness_says_so()
    {
        await _cluster.StopAsync(0);
        using TestDisk disk = new(_cluster.DataDirectory(0));
        await _cluster.StartAsync(0, options => options with { Disk = _ => disk });
        using TestConnection connection = new(_cluster, 0);
        using TestCall<ISubscribeRequest, ISubscribeReply> call = await connection.SubscribeAsync(_cluster.Reader, new StartFrame(new Topic("orders"), StartPosition.Earliest, [], WithBodies: true));
        await call.NextRawAsync(frame => frame is HeartbeatFrame);

        // HttpClient can drop unread frames when the connection closes, so the last flush keeps it open.
        disk.Hold();
        Task stopped = _cluster.StopAsync(0);
        try
        {
            Assert.Equal(EndReason.ShuttingDown, (await call.NextAsync<EndFrame>()).Reason);
            Assert.False(stopped.IsCompleted);
        }
        finally
        {
            disk.Release();
            await stopped;
        }
    }

    [Fact]
    public async Task TLS_below_1_3_is_refused()
    {
        Assert.True(await IsSpokenAsync(SslProtocols.Tls13));
        Assert.False(await IsSpokenAsync(SslProtocols.Tls12));

        async Task<bool> IsSpokenAsync(SslProtocols version)
        {
            Uri address = _cluster.File.Witnesses[0].Address;
            using TcpClient tcp = new();
            await tcp.ConnectAsync(address.Host, address.Port);
            await using SslStream tls = new(tcp.GetStream());
            try
            {
                await tls.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
                {
                    TargetHost = address.Host,
                    EnabledSslProtocols = version,
                    ApplicationProtocols = [SslApplicationProtocol.Http2],
                    RemoteCertificateValidationCallback = (_, _, _, _) => true,
                });
                return true;
            }
            catch (Exception refused) when (refused is AuthenticationException or IOException)
            {
                return false;
            }
        }
    }

    [Fact]
    public async Task Info_needs_no_session_and_names_cluster_and_key()
    {
        using TestConnection connection = new(_cluster, 0);
        InfoFrame info = Assert.IsType<InfoFrame>(await connection.Witness.InfoAsync(new CallOptions()));
        Assert.Equal(_cluster.Committee.Cluster, info.Cluster);
        Assert.Equal(_cluster.Committee.Keys[0], info.WitnessKey);
        Assert.Equal(_cluster.File.Limits, info.Limits);
    }

    [Fact]
    public async Task What_cluster_yaml_says_of_the_edge_counts()
    {
        await _cluster.StopAsync(0);
        await File.AppendAllTextAsync(_cluster.ClusterPath, "edge:\n  perKeyMax: 2\n");
        await _cluster.StartAsync(0);
        using TestConnection connection = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> first = await connection.PublishAsync(_cluster.Publisher);
        using TestCall<IPublishRequest, IPublishReply> second = await connection.PublishAsync(_cluster.Publisher);

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.PublishAsync(_cluster.Publisher));

        Assert.Equal("2", refused.Trailers.Get("bft-open-max")?.Value);
    }

    [Fact]
    public async Task A_client_for_whom_there_is_no_connection_left_is_told_so()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { ConnectionsMax = 1 } });
        using TestConnection first = new(_cluster, 0);
        using TestConnection second = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> call = await first.PublishAsync(_cluster.Publisher);

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => second.PublishAsync(_cluster.Reader));

        Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        Assert.Contains("Raise connectionsMax", refused.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task W8_a_witness_finds_a_place_though_clients_have_them_all()
    {
        await _cluster.StopAsync(0);
        await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { ConnectionsMax = 1 } });
        using TestConnection first = new(_cluster, 0);
        using TestConnection second = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> client = await first.PublishAsync(_cluster.Publisher);

        using TestCall<IExchangeRequest, IExchangeReply> peer = await second.OpenAsync(second.Peer.Exchange(new CallOptions()), _cluster.WitnessSigner(1));
    }
}
