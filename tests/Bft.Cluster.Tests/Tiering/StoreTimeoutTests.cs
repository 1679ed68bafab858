using System.Net;
using System.Net.Sockets;
using System.Text;
using Amazon.Runtime;
using Bft.Node;
using Bft.Storage;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>The test is the store's end of a real connection, and says when a second has passed.</summary>
public sealed class StoreTimeoutTests : IDisposable
{
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly FakeTimeProvider _time = new();
    private readonly S3ObjectStore _store;

    public StoreTimeoutTests()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");

        // A small window leaves an upload in the sender's buffer, as a slow line does.
        _listener.ReceiveBufferSize = 16 * 1024;
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen();
        TieringFile settings = new("history", 0) { Endpoint = new Uri($"http://{_listener.LocalEndPoint}"), IsPathStyle = true };
        _store = new S3ObjectStore(settings, new BasicAWSCredentials("id", "secret"), CancellationToken.None) { Time = _time };
    }

    public void Dispose()
    {
        _store.Dispose();
        _listener.Dispose();
    }

    [Fact]
    public async Task An_upload_goes_on_while_the_line_carries_it()
    {
        using MemoryStream content = new(new byte[4 << 20]);
        Task upload = _store.PutAsync("a", content, new byte[16]);
        await using NetworkStream line = await AcceptAsync();
        await SendAsync(line, "HTTP/1.1 100 Continue\r\n\r\n");

        byte[] piece = new byte[16 * 1024];
        for (int second = 0; second < content.Length / piece.Length; second++)
        {
            await line.ReadExactlyAsync(piece, ProcessCluster.Deadline);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await SendAsync(line, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
        await upload.WaitAsync(ProcessCluster.Patience);
    }

    [Theory]
    [InlineData("read")]
    [InlineData("list")]
    public async Task An_answer_may_arrive_slowly(string action)
    {
        string body = $"<ListBucketResult>{new string(' ', 30_000)}</ListBucketResult>";
        Task call = action == "read" ? _store.ReadAsync("a", 0, new byte[body.Length]) : _store.ListAsync("", null);
        await using NetworkStream line = await AcceptAsync();
        await SendAsync(line, $"HTTP/1.1 200 OK\r\nContent-Length: {body.Length}\r\n\r\n");

        foreach (char[] piece in body.Chunk(1000))
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            await SendAsync(line, new string(piece));
        }

        await call.WaitAsync(ProcessCluster.Patience);
    }

    [Theory]
    [InlineData("write", "", 30)]
    [InlineData("write", "HTTP/1.1 500 Error\r\nContent-Length: 999\r\n\r\n<Error>", 30)]
    [InlineData("read", "", 10)]
    [InlineData("read", "HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\nhalf", 10)]
    [InlineData("list", "HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\n<ListBucketResult>", 10)]
    public async Task A_call_that_stalls_is_given_up(string action, string answer, int seconds)
    {
        using MemoryStream content = new(new byte[100]);
        Task call = action switch
        {
            "write" => _store.PutAsync("a", content, new byte[16]),
            "read" => _store.ReadAsync("a", 0, new byte[999]),
            _ => _store.ListAsync("", null),
        };
        await using NetworkStream line = await AcceptAsync();
        await SendAsync(line, answer);

        await Support.Wait.UntilAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return call.IsCompleted;
            },
            "the call ends");

        ObjectStoreException failure = await Assert.ThrowsAsync<ObjectStoreException>(() => call);
        Assert.Contains($"did not answer within {seconds} s", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_endless_listing_is_given_up()
    {
        Task call = _store.ListAsync("", null);
        await using NetworkStream line = await AcceptAsync();
        await SendAsync(line, "HTTP/1.1 200 OK\r\n\r\n<ListBucketResult>");

        await Assert.ThrowsAsync<IOException>(async () =>
        {
            for (int mebibytes = 0; mebibytes < 64; mebibytes++)
            {
                await SendAsync(line, new string(' ', 1 << 20));
            }
        });

        ObjectStoreException failure = await Assert.ThrowsAsync<ObjectStoreException>(() => call);
        Assert.Contains("its answer is too long", failure.Message, StringComparison.Ordinal);
    }

    private static async Task SendAsync(NetworkStream line, string text) =>
        await line.WriteAsync(Encoding.ASCII.GetBytes(text), ProcessCluster.Deadline);

    /// <summary>Returns the next connection after the headers of its request.</summary>
    private async Task<NetworkStream> AcceptAsync()
    {
        NetworkStream line = new(await _listener.AcceptAsync(ProcessCluster.Deadline), ownsSocket: true);
        line.Socket.NoDelay = true;
        byte[] next = new byte[1];
        for (string head = ""; !head.EndsWith("\r\n\r\n", StringComparison.Ordinal); head += (char)next[0])
        {
            await line.ReadExactlyAsync(next, ProcessCluster.Deadline);
        }

        return line;
    }
}
