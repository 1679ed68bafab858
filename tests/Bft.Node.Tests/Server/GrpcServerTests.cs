using System.IO.Compression;
using System.Net;
using System.Net.Http.Headers;
using Bft.Node.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Reflection.V1;
using Alpha = Grpc.Reflection.V1Alpha;

namespace Bft.Node.Tests.Server;

/// <summary>The defaults of gRPC's server that a witness changes, seen from outside.</summary>
public sealed class GrpcServerTests : IAsyncLifetime
{
    private readonly LocalCluster _cluster = new();

    public async ValueTask InitializeAsync() => await _cluster.StartAsync(0, options => options with { Edge = options.Edge with { OffencesMax = 2 } });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Clients_that_disconnect_leave_no_defect_in_the_log()
    {
        for (int i = 0; i < 12; i++)
        {
            using TestConnection connection = new(_cluster, 0);
            TestCall<IPublishRequest, IPublishReply> publish = await connection.PublishAsync(_cluster.Publisher);
            TestCall<IFetchRequest, IFetchReply> fetch = await connection.FetchAsync(_cluster.Reader);
            if (i % 2 == 0)
            {
                publish.Dispose();
                fetch.Dispose();
            }
        }

        await _cluster[0].StopAsync();
        Assert.DoesNotContain("Exception", _cluster[0].Log, StringComparison.Ordinal);
    }

    /// <summary>The witness's own windows rely on Kestrel returning credit in time, which is no public contract.</summary>
    [Fact]
    [Trait("Category", "CI")]
    public async Task One_call_carries_more_than_the_windows_that_Kestrel_is_given()
    {
        using TestPublisher publisher = await new TestPublisher(_cluster, topic: "unknown").ConnectAsync(0);
        SignedBatch batch = publisher.Append(new string('x', 1 << 20));

        // The witness refuses each batch, so the test needs no disk and sees that all of them were read.
        for (long sent = 0; sent <= EdgeLimits.Default.ConnectionWindowBytes; sent += batch.Body.Length)
        {
            await publisher.SendAsync(batch);
            await publisher.Calls[0].NextAsync<RefusalFrame>();
        }
    }

    [Fact]
    public async Task Reflection_lists_every_service_in_both_versions()
    {
        string[] wanted = ["bft.v1.Peer", "bft.v1.Witness", "grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"];
        using TestConnection connection = new(_cluster, 0);
        using var alpha = new Alpha.ServerReflection.ServerReflectionClient(connection.Channel).ServerReflectionInfo();
        await alpha.RequestStream.WriteAsync(new Alpha.ServerReflectionRequest { ListServices = "" });
        Assert.True(await alpha.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));

        ServerReflectionResponse current = await AskAsync(new ServerReflectionRequest { ListServices = "" });

        Assert.Equal(wanted, current.ListServicesResponse.Service.Select(service => service.Name).Order(StringComparer.Ordinal));
        Assert.Equal(wanted, alpha.ResponseStream.Current.ListServicesResponse.Service.Select(service => service.Name).Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("bft.v1.Witness", "bft/v1/witness.proto")]
    [InlineData("bft.v1.Witness.Publish", "bft/v1/witness.proto")]
    [InlineData("bft.v1.Peer", "bft/v1/peer.proto")]
    public async Task Reflection_gives_the_file_of_a_symbol_with_its_imports(string symbol, string file)
    {
        ServerReflectionResponse response = await AskAsync(new ServerReflectionRequest { FileContainingSymbol = symbol });

        string[] files = [.. response.FileDescriptorResponse.FileDescriptorProto.Select(bytes => FileDescriptorProto.Parser.ParseFrom(bytes).Name)];
        Assert.Contains(file, files);
        Assert.Contains("bft/v1/types.proto", files);
    }

    [Theory]
    [InlineData("gzip")]
    [InlineData("deflate")]
    public async Task A_compressed_message_is_refused(string encoding)
    {
        using MemoryStream packed = new();
        await using (Stream packer = encoding == "gzip" ? new GZipStream(packed, CompressionLevel.Optimal) : new ZLibStream(packed, CompressionLevel.Optimal))
        {
            await packer.WriteAsync(new byte[1000]);
        }

        byte[] bytes = packed.ToArray();
        Assert.Equal(StatusCode.Unimplemented, await PostAsync("Info", [1, 0, 0, 0, checked((byte)bytes.Length), .. bytes], encoding));
    }

    [Theory]
    [InlineData("Info", new byte[] { 0, 0x80, 0, 0, 0 }, StatusCode.ResourceExhausted)]
    [InlineData("Publish", new byte[] { 0, 0xff, 0xff, 0xff, 0xff }, StatusCode.ResourceExhausted)]
    [InlineData("Info", new byte[] { 2, 0, 0, 0, 0 }, StatusCode.Internal)]
    public async Task An_impossible_message_prefix_counts_as_an_offence(string method, byte[] prefix, StatusCode expected)
    {
        Task banned = _cluster[0].WhenLogged("calls that exceed a limit");
        for (int i = 0; i < 1000 && !banned.IsCompleted; i++)
        {
            try
            {
                Assert.Equal(expected, await PostAsync(method, prefix));
            }
            catch (HttpRequestException) when (i > 0)
            {
                break; // The address is banned by now.
            }
        }

        await banned;
    }

    private async Task<ServerReflectionResponse> AskAsync(ServerReflectionRequest request)
    {
        using TestConnection connection = new(_cluster, 0);
        using var call = new ServerReflection.ServerReflectionClient(connection.Channel).ServerReflectionInfo();
        await call.RequestStream.WriteAsync(request);
        Assert.True(await call.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));
        return call.ResponseStream.Current;
    }

    private async Task<StatusCode> PostAsync(string method, byte[] body, string encoding = "identity")
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false, SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => shown is not null } });
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(_cluster.File.Witnesses[0].Address, $"/bft.v1.Witness/{method}"))
        {
            Version = HttpVersion.Version20,
            Content = new ByteArrayContent(body) { Headers = { ContentType = new MediaTypeHeaderValue("application/grpc") } },
            Headers = { { "grpc-encoding", encoding } },
        };
        using HttpResponseMessage response = await http.SendAsync(request);
        return Enum.Parse<StatusCode>(response.Headers.Concat(response.TrailingHeaders).Single(header => header.Key == "grpc-status").Value.Single());
    }
}
