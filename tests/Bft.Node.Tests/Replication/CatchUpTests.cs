using System.Net;
using System.Net.Sockets;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Replication;

/// <summary>How a fetch ends that does not end well.</summary>
public sealed class CatchUpTests : IAsyncDisposable
{
    private static readonly FetchOrder Order = new(new StreamId(Sha256.Hash([1])), Sequence.Zero, new WitnessIndex(1));

    private readonly LocalCluster _cluster = new();
    private readonly NodeIdentity _identity;
    private readonly CoreMailbox _core = new();
    private readonly NodeLog _log;

    public CatchUpTests()
    {
        _identity = NodeIdentity.Load(_cluster.OptionsOf(0));
        _log = new NodeLog(TextWriter.Null, _identity.Index);
    }

    public async ValueTask DisposeAsync()
    {
        _identity.Dispose();
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)] // the core gives it up long before
    public async Task W8_a_fetch_from_a_peer_that_says_nothing_ends_and_the_core_hears_of_it(bool isGivenUp)
    {
        using TcpListener silent = new(IPAddress.Loopback, _cluster.File.Witnesses[1].Address.Port);
        silent.Start();
        EdgeLimits limits = EdgeLimits.Default with { HelloTimeout = isGivenUp ? TimeSpan.FromHours(1) : TimeSpan.FromMilliseconds(100) };
        PeerDialer dialer = new(_identity, limits, _log, TimeProvider.System);
        using CatchUp catchUp = new(_identity, dialer, FetchesOf(dialer, limits), _core, limits, _log, CancellationToken.None);
        NodeOutputs outputs = new(null!, null!, null!, catchUp, null!, null!, _log); // fetches alone
        outputs.Fetch(Order);
        using TcpClient? dialled = isGivenUp ? await silent.AcceptTcpClientAsync().WaitAsync(LocalCluster.Patience) : null;
        if (isGivenUp)
        {
            Assert.True(_core.IsEmpty);
            outputs.Abandon(Order);
        }

        List<CoreInput> inputs = [];
        _core.Take(ref inputs, (int)LocalCluster.Patience.TotalMilliseconds, out _);
        Assert.IsType<FetchEndedInput>(Assert.Single(inputs));
    }

    [Fact]
    public async Task W8_a_repair_that_is_given_up_ends_though_its_peer_says_nothing()
    {
        using TcpListener silent = new(IPAddress.Loopback, _cluster.File.Witnesses[1].Address.Port);
        silent.Start();
        EdgeLimits limits = EdgeLimits.Default with { HelloTimeout = TimeSpan.FromHours(1) };
        PeerDialer dialer = new(_identity, limits, _log, TimeProvider.System);
        RepairFetches repairs = new(_identity, new BatchStore(), dialer, FetchesOf(dialer, limits), _core, _log, CancellationToken.None);
        NodeOutputs outputs = new(null!, null!, null!, null!, repairs, null!, _log); // repairs alone
        RepairOrder order = new(Order.Stream, Sequence.Zero, Sequence.Zero, IsCertificate: false, WithBodies: true, Order.Peer, Id: 0);
        outputs.Repair(order);
        using TcpClient dialled = await silent.AcceptTcpClientAsync().WaitAsync(LocalCluster.Patience);
        Assert.True(_core.IsEmpty);

        outputs.Abandon(order);

        List<CoreInput> inputs = [];
        _core.Take(ref inputs, (int)LocalCluster.Patience.TotalMilliseconds, out _);
        Assert.IsType<RepairEndedInput>(Assert.Single(inputs));
    }

    [Fact]
    public async Task W8_a_peer_that_sends_what_does_not_hold_is_asked_no_further()
    {
        await _cluster.StartAsync(1);
        PeerDialer dialer = new(_identity, EdgeLimits.Default, _log, TimeProvider.System);
        using PeerChannel channel = dialer.ChannelTo(Order.Peer);

        RpcException ended = await Assert.ThrowsAsync<RpcException>(() => FetchesOf(dialer, EdgeLimits.Default).RunAsync(channel, new Taking(ValidatedFrame.Lied(RejectReason.Malformed)), CancellationToken.None));

        Assert.Equal(StatusCode.DataLoss, ended.StatusCode);
    }

    /// <summary>Else eight fetches, and the calls of peers, would each have their own most in memory.</summary>
    [Fact]
    public async Task C3_what_a_fetch_brings_counts_among_all_that_peers_have_under_way_until_the_core_is_done_with_it()
    {
        await _cluster.StartAsync(1);
        PeerDialer dialer = new(_identity, EdgeLimits.Default, _log, TimeProvider.System);
        using PeerChannel channel = dialer.ChannelTo(Order.Peer);
        ByteBudget all = new(1);

        await new PeerFetches(dialer, _core, all, EdgeLimits.Default, TimeProvider.System).RunAsync(channel, new Taking(ValidatedFrame.Of(new PeerConnectedInput(Order.Peer))), CancellationToken.None);

        Task<IDisposable> next = all.TakeAsync(1, CancellationToken.None).AsTask();
        Assert.False(next.IsCompleted);
        List<CoreInput> inputs = [];
        _core.Take(ref inputs, 0, out _);
        Assert.Single(inputs).Free();
        await next.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task S4_what_a_fetch_brings_counts_against_a_nearly_full_disk()
    {
        await _cluster.StartAsync(1);
        PeerDialer dialer = new(_identity, EdgeLimits.Default, _log, TimeProvider.System);
        using PeerChannel channel = dialer.ChannelTo(Order.Peer);
        DiskThrottle throttle = new(segmentBytes: 1 << 20, TimeProvider.System);
        throttle.Update(isBehind: true, roomBytes: 4 << 20, TimeSpan.Zero);
        PeerFetches fetches = new(dialer, _core, new ByteBudget(long.MaxValue), EdgeLimits.Default, TimeProvider.System) { Throttle = throttle };
        Taking Batch() => new(ValidatedFrame.Of(new PeerConnectedInput(Order.Peer) { Bytes = 1 << 20 }));

        await fetches.RunAsync(channel, Batch(), CancellationToken.None);

        Assert.False(throttle.IsOpen);
        Task next = fetches.RunAsync(channel, Batch(), CancellationToken.None);
        throttle.Update(isBehind: false, throttle.StartBytes, TimeSpan.Zero);
        await next.WaitAsync(LocalCluster.Patience);
    }

    private PeerFetches FetchesOf(PeerDialer dialer, EdgeLimits limits) => new(dialer, _core, new ByteBudget(long.MaxValue), limits, TimeProvider.System);

    /// <summary>Takes whatever comes first for the same, and wants no more.</summary>
    private sealed class Taking(ValidatedFrame taken) : IFetchValidator
    {
        public FetchFrame Request { get; } = new(Order.Stream, Sequence.Zero, Sequence.Zero, WithBodies: true);

        public bool IsComplete { get; private set; }

        public ValidatedFrame Take(IFetchReply frame)
        {
            IsComplete = true;
            return taken;
        }
    }

    [Fact]
    public async Task W8_after_a_fetch_that_failed_the_next_one_dials_where_cluster_yaml_says_by_then()
    {
        using TcpListener silent = new(IPAddress.Loopback, _cluster.File.Witnesses[1].Address.Port);
        silent.Start();
        EdgeLimits limits = EdgeLimits.Default with { HelloTimeout = TimeSpan.FromMilliseconds(100) };
        PeerDialer dialer = new(_identity, limits, _log, TimeProvider.System);
        using CatchUp catchUp = new(_identity, dialer, FetchesOf(dialer, limits), _core, limits, _log, CancellationToken.None);
        catchUp.Start(Order);
        List<CoreInput> inputs = [];
        _core.Take(ref inputs, (int)LocalCluster.Patience.TotalMilliseconds, out _);
        Assert.IsType<FetchEndedInput>(Assert.Single(inputs));

        using TcpListener moved = new(IPAddress.Loopback, 0);
        moved.Start();
        string yaml = await File.ReadAllTextAsync(_cluster.ClusterPath);
        await File.WriteAllTextAsync(_cluster.ClusterPath, yaml.Replace(_cluster.File.Witnesses[1].Address.Authority, $"{moved.LocalEndpoint}", StringComparison.Ordinal));
        _identity.Reload(_cluster.OptionsOf(0));
        catchUp.Start(Order);

        using TcpClient dialled = await moved.AcceptTcpClientAsync().WaitAsync(LocalCluster.Patience);
    }
}
