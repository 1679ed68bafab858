using System.Buffers.Binary;
using System.Diagnostics;
using System.IO.Compression;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Bft.Crypto;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Bft.Wire.Tests.Dialing;

/// <summary>The defaults of gRPC's client that the channel changes, against a server that answers with raw bytes.</summary>
public sealed class PinnedChannelTests : IDisposable
{
    private const int MessageBytesMax = 1 << 20;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(90);

    private readonly X509Certificate2 _certificate = NewCertificate();

    public void Dispose() => _certificate.Dispose();

    [Fact]
    public async Task A_compressed_reply_is_neither_asked_for_nor_expanded()
    {
        string? accepted = null;
        await using WebApplication server = await ServeAsync(async http =>
        {
            accepted = http.Request.Headers["grpc-accept-encoding"];
            using MemoryStream packed = new();
            await using (GZipStream packer = new(packed, CompressionLevel.Optimal))
            {
                await packer.WriteAsync(new byte[8 * MessageBytesMax]);
            }

            byte[] bytes = packed.ToArray();
            http.Response.Headers["grpc-encoding"] = "gzip";
            await http.Response.Body.WriteAsync((byte[])[.. Prefix(1, bytes.Length), .. bytes]);
        });
        using PinnedChannel channel = ChannelTo(server.Urls.Single());
        using var call = new WitnessClient(channel.Calls).Subscribe(default);

        Assert.Equal(StatusCode.Unimplemented, (await FailureOf(call.ResponseStream.MoveNext())).StatusCode);
        Assert.Equal("identity", accepted?.TrimEnd(','));
    }

    [Theory]
    [InlineData(MessageBytesMax + 1)]
    [InlineData(int.MaxValue)]
    public async Task A_reply_above_the_limit_is_refused_by_its_length_prefix_alone(int length)
    {
        await using WebApplication server = await ServeAsync(async http =>
        {
            await http.Response.Body.WriteAsync(Prefix(0, length));
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        });
        using PinnedChannel channel = ChannelTo(server.Urls.Single());
        using var call = new WitnessClient(channel.Calls).Subscribe(default);

        Assert.Equal(StatusCode.ResourceExhausted, (await FailureOf(call.ResponseStream.MoveNext())).StatusCode);
    }

    [Fact]
    public async Task A_write_that_waits_when_the_connection_breaks_fails_as_a_call()
    {
        TaskCompletionSource writing = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using WebApplication server = await ServeAsync(async http =>
        {
            await http.Response.Body.FlushAsync();
            await http.Request.BodyReader.ReadAsync();
            await writing.Task;
            http.Abort();
        });
        using PinnedChannel channel = ChannelTo(server.Urls.Single());
        using var call = new WitnessClient(channel.Calls).Publish(default);
        await call.ResponseHeadersAsync.WaitAsync(Patience);

        Task written = call.RequestStream.WriteAsync(new BatchFrame(new(new byte[200], default, new byte[8 * MessageBytesMax])));
        writing.SetResult();

        Assert.DoesNotContain("Status(", CallFailures.Describe(await FailureOf(written)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Calls_on_a_channel_that_was_closed_fail_as_calls()
    {
        await using WebApplication server = await ServeAsync(http => Task.Delay(Timeout.Infinite, http.RequestAborted));
        PinnedChannel channel = ChannelTo(server.Urls.Single());
        WitnessClient client = new(channel.Calls);
        using var call = client.Fetch(default);

        channel.Dispose();

        await FailureOf(call.RequestStream.WriteAsync(EmptyFrame.Instance));
        await FailureOf(call.ResponseStream.MoveNext());
        Assert.Throws<RpcException>(() => client.Fetch(default));
    }

    /// <summary>With gRPC's own dialling, calls fail at once for as long as its back-off lasts.</summary>
    [Fact]
    public async Task The_first_call_after_a_witness_is_back_reaches_it()
    {
        using Socket reserved = new(SocketType.Stream, ProtocolType.Tcp);
        reserved.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        int port = ((IPEndPoint)reserved.LocalEndPoint!).Port;
        using PinnedChannel channel = ChannelTo($"https://127.0.0.1:{port}");
        WitnessClient client = new(channel.Calls);
        RpcException down = await FailureOf(client.InfoAsync(default).ResponseAsync);
        Assert.StartsWith("The witness could not be reached", CallFailures.Describe(down), StringComparison.Ordinal);
        Assert.StartsWith("Error starting gRPC call", down.Status.Detail, StringComparison.Ordinal); // not "Error connecting to subchannel"

        reserved.Close();
        await using WebApplication server = await ServeAsync(http => http.Response.Body.WriteAsync(Prefix(0, 0)).AsTask(), port);
        using var call = client.Subscribe(default);

        Assert.True(await call.ResponseStream.MoveNext().WaitAsync(Patience));
        Assert.Equal(PinnedChannel.PinOf(_certificate), channel.Pin);
    }

    [Fact]
    public async Task A_key_that_is_not_pinned_gets_no_request()
    {
        bool wasCalled = false;
        await using WebApplication server = await ServeAsync(_ =>
        {
            wasCalled = true;
            return Task.CompletedTask;
        });
        using PinnedChannel channel = ChannelTo(server.Urls.Single(), Sha256.Hash([1]));

        await FailureOf(new WitnessClient(channel.Calls).InfoAsync(default).ResponseAsync);

        Assert.False(wasCalled);
        Assert.Equal(default, channel.Pin);
    }

    [Fact]
    public async Task A_wrong_pin_is_named_as_the_cause()
    {
        await using WebApplication server = await ServeAsync(_ => Task.CompletedTask);
        using PinnedChannel channel = ChannelTo(server.Urls.Single(), Sha256.Hash([1]));

        string cause = CallFailures.Describe(await FailureOf(new WitnessClient(channel.Calls).InfoAsync(default).ResponseAsync));

        Assert.Contains($"the pin {PinnedChannel.PinOf(_certificate)}", cause, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_applications_trace_is_not_sent()
    {
        string[] headers = [];
        await using WebApplication server = await ServeAsync(http =>
        {
            headers = [.. http.Request.Headers.Keys];
            return http.Response.Body.WriteAsync(Prefix(0, 0)).AsTask();
        });
        using PinnedChannel channel = ChannelTo(server.Urls.Single());
        using Activity trace = new Activity("order").AddBaggage("customer", "42").Start();
        using var call = new WitnessClient(channel.Calls).Subscribe(default);

        Assert.True(await call.ResponseStream.MoveNext().WaitAsync(Patience));

        Assert.Contains("Content-Type", headers);
        Assert.Empty(headers.Intersect(["traceparent", "tracestate", "baggage", "correlation-context"], StringComparer.OrdinalIgnoreCase));
    }

    [Fact]
    public async Task A_url_in_the_witnesss_certificate_is_not_fetched()
    {
        using TcpListener named = new(IPAddress.Loopback, 0), witness = new(IPAddress.Loopback, 0);
        named.Start();
        witness.Start();
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256), issuer = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=bft", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509AuthorityInformationAccessExtension(null, [$"http://{named.LocalEndpoint}/issuer"]));
        using X509Certificate2 issued = request.Create(
            new X500DistinguishedName("CN=unknown"), X509SignatureGenerator.CreateForECDsa(issuer), DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1), [1]);
        using X509Certificate2 certificate = issued.CopyWithPrivateKey(key);
        using PinnedChannel channel = ChannelTo($"https://{witness.LocalEndpoint}");

        Task<RpcException> failure = FailureOf(new WitnessClient(channel.Calls).InfoAsync(default).ResponseAsync);
        using TcpClient caller = await witness.AcceptTcpClientAsync();
        await using SslStream tls = new(caller.GetStream());
        await tls.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
        {
            ServerCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
            ApplicationProtocols = [SslApplicationProtocol.Http2],
        }).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        Assert.Contains("pin", CallFailures.Describe(await failure), StringComparison.Ordinal);
        Assert.False(named.Pending());
    }

    [Theory]
    [InlineData(null, "", true)]
    [InlineData("ann:p@ss", "ann:p%40ss@", true)]
    [InlineData("ann:p@ss", "ann:mistaken@", false)]
    public async Task A_proxy_carries_the_connection_and_resolves_the_name(string? required, string given, bool isAdmitted)
    {
        using ConnectProxy proxy = new(required);
        await using WebApplication server = await ServeAsync(http => http.Response.Body.WriteAsync(Prefix(0, 0)).AsTask());
        string witness = $"witness.invalid:{new Uri(server.Urls.Single()).Port}";
        using PinnedChannel channel = ChannelTo($"https://{witness}", proxy: new Uri($"http://{given}{proxy.Authority}"));
        using var call = new WitnessClient(channel.Calls).Subscribe(default);

        if (isAdmitted)
        {
            Assert.True(await call.ResponseStream.MoveNext().WaitAsync(Patience));
            Assert.Equal([witness], proxy.Tunnels);
            return;
        }

        RpcException refused = await FailureOf(call.ResponseStream.MoveNext());
        Assert.Contains("user name and password", CallFailures.Describe(refused), StringComparison.Ordinal);
        Assert.DoesNotContain("mistaken", refused.ToString(), StringComparison.Ordinal);
    }

    private static Task<RpcException> FailureOf(Task call) => Assert.ThrowsAsync<RpcException>(() => call.WaitAsync(Patience));

    private static byte[] Prefix(byte flag, int length)
    {
        byte[] prefix = [flag, 0, 0, 0, 0];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), length);
        return prefix;
    }

    private static X509Certificate2 NewCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 made = new CertificateRequest("CN=bft", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        return X509CertificateLoader.LoadPkcs12(made.Export(X509ContentType.Pkcs12), null);
    }

    private PinnedChannel ChannelTo(string address, Digest? pin = null, Uri? proxy = null) => new(
        new Uri(address),
        shown => shown == (pin ?? PinnedChannel.PinOf(_certificate)),
        new ChannelSettings { ConnectTimeout = Patience, MessageBytesMax = MessageBytesMax, WindowBytes = 64 * 1024, IsPeer = true, Proxy = proxy });

    private async Task<WebApplication> ServeAsync(RequestDelegate answer, int port = 0)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, port, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;
            listen.UseHttps(_certificate);
        }));
        WebApplication app = builder.Build();
        app.Run(http =>
        {
            http.Response.ContentType = "application/grpc";
            return answer(http);
        });
        await app.StartAsync();
        return app;
    }
}
