using System.Net;
using System.Net.Sockets;
using Bft.Node.Tests.Support;
using Bft.Protocol;
using Bft.Sim;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;

namespace Bft.Node.Tests.Hosting;

/// <summary>A witness fits its limits to the file descriptors and the memory that it is granted.</summary>
public sealed class SystemLimitsTests
{
    private const long MiB = 1024 * 1024;
    private static readonly NodeOptions Defaults = new() { ClusterFile = "c", KeyFile = "k", DataDirectory = "d" };
    private readonly List<string> _lines = [];

    [Fact]
    public void D8_what_organisations_share_follows_the_heap()
    {
        NodeOptions fitted = FitMemory(256 * MiB);

        Assert.Equal((819, 8388), (fitted.Edge.SharedCallsMax, fitted.Limits.SharedUncertifiedSlotsMax));
        Assert.Equal(51, fitted.IndexBytesMax / MiB);
    }

    [Fact]
    public void Generous_limits_change_nothing()
    {
        NodeOptions fitted = FitMemory(4096 * MiB);

        Assert.Equal(Defaults.Edge, fitted.Edge with { WaitingBytesMax = long.MaxValue, Shared = Defaults.Edge.Shared });
        Assert.Equal(Defaults.Limits, fitted.Limits with { SharedUncertifiedSlotsMax = int.MaxValue });
        Assert.Equal(Defaults.Edge.CallsMax, fitted.Edge.SharedCallsMax);
        Assert.Same(fitted, FitDescriptors(fitted, 2048));
        Assert.Empty(_lines);
    }

    [Theory]
    [InlineData(320, 20)]
    [InlineData(1024, 20)]
    [InlineData(1024, 600)]
    public void Connections_and_segments_leave_room_for_the_runtime(int descriptors, int inUse)
    {
        NodeOptions fitted = FitDescriptors(Defaults, descriptors, inUse);

        Assert.InRange(descriptors - inUse - fitted.Edge.SocketsMax - fitted.OpenSegmentsMax, 230, 260);
        Assert.Contains($"only {descriptors} files, so the witness lowered its limits to {fitted.Edge.ConnectionsMax} ", Assert.Single(_lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(96)]
    [InlineData(256)]
    [InlineData(1024)]
    public void Buffers_leave_room_in_the_heap_and_hold_the_largest_message(long mebibytes)
    {
        NodeOptions fitted = FitMemory(mebibytes * MiB);

        Assert.InRange(MemoryBudget.BufferBytes(fitted) + fitted.Edge.WaitingBytesMax, 0, 0.8 * mebibytes * MiB);
        Assert.All(
            [fitted.Edge.UnreadBytesMax, fitted.Edge.UnsentBytesPerIdentityMax, fitted.Edge.InputBytesPerCallMax, fitted.Edge.WaitingBytesMax, fitted.Limits.HeldBytesMax],
            bytes => Assert.True(bytes > ClusterLimits.Default.BatchBytesMax));
        Assert.Contains($"only {mebibytes} MiB, so the witness lowered its limits: unread requests to", Assert.Single(_lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(128, 4096, "The limit on open files is 128")]
    [InlineData(256, 4096, "The limit on open files is 256")]
    [InlineData(4096, 64, "lets the heap use 64 MiB")]
    public async Task A_limit_that_is_too_low_refuses_the_start(long descriptors, long mebibytes, string words)
    {
        await using LocalCluster cluster = new();
        NodeOptions options = cluster.OptionsOf(0) with { Log = TextWriter.Null, SystemLimits = () => new(descriptors, 20, mebibytes * MiB) };

        NodeFailure failure = await Assert.ThrowsAsync<NodeFailure>(() => NodeHost.RunAsync(options, CancellationToken.None));

        Assert.Equal(NodeExitCode.Settings, failure.ExitCode);
        Assert.Contains(words, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_burst_of_connections_is_accepted_no_faster_than_sockets_are_closed()
    {
        const int SocketsMax = 3, Burst = 40;
        List<Socket> accepted = [];
        int mostOpen = 0;
        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Use(_ => connection =>
        {
            lock (accepted)
            {
                accepted.Add(connection.Features.Get<Microsoft.AspNetCore.Connections.Features.IConnectionSocketFeature>()!.Socket);
                mostOpen = Math.Max(mostOpen, accepted.Count(socket => !socket.SafeHandle.IsClosed));
            }

            return Task.Delay(20);
        })));
        BoundedTransport.AddTo(builder.Services, SocketsMax);
        await using WebApplication server = builder.Build();
        await server.StartAsync();

        await Task.WhenAll(Enumerable.Range(0, Burst).Select(async _ =>
        {
            using TcpClient client = new();
            await client.ConnectAsync(IPAddress.Loopback, new Uri(server.Urls.Single()).Port);
            Assert.Equal(0, await client.GetStream().ReadAsync(new byte[1]));
        })).WaitAsync(LocalCluster.Patience);

        Assert.Equal(Burst, accepted.Count);
        Assert.InRange(mostOpen, 1, SocketsMax);
    }

    private NodeOptions FitMemory(long heapBytes) =>
        MemoryBudget.Fit(Defaults, heapBytes, ClusterLimits.Default, peers: 3, new MessageLogger(_lines.Add));

    private NodeOptions FitDescriptors(NodeOptions options, int descriptors, int inUse = 20) =>
        DescriptorBudget.Fit(options, new SystemLimits(descriptors, inUse, long.MaxValue), peers: 3, new MessageLogger(_lines.Add));
}
