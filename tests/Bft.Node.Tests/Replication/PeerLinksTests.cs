using System.Diagnostics;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Node.Tests.Replication;

/// <summary>What a witness tells a peer is what the peer may cost it in return.</summary>
public sealed class PeerLinksTests : IAsyncLifetime
{
    private static readonly AcksFrame Acks = new(new byte[1024]);
    private static readonly TipFrame Tip = new(new byte[1024]);

    /// <summary>No heartbeat that fails tells that a call is over.</summary>
    private static readonly EdgeLimits Limits = EdgeLimits.Default with { HeartbeatInterval = TimeSpan.FromHours(1) };

    private readonly LocalCluster _cluster = new();
    private readonly NodeIdentity _identity;
    private readonly PeerLinks _links;

    public PeerLinksTests()
    {
        _identity = NodeIdentity.Load(_cluster.OptionsOf(0));
        PeerDialer dialer = new(_identity, Limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        _links = new PeerLinks(_identity, peer => new PeerLink(peer, dialer, Limits, new CoreMailbox(), new NodeLog(TextWriter.Null, _identity.Index), TimeProvider.System));
        foreach (PeerLink link in _links.All)
        {
            Assert.Equal(TimeSpan.Zero, link.Allowance.Spend(Allowance.DefaultMax, 0));
        }
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        _identity.Dispose();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public void W7_acks_that_all_are_told_are_worth_as_many_of_each()
    {
        _links.Post(null, Acks, bytes: 1024);

        Assert.Equal([1, 2, 3], _links.All.Select(link => link.Peer.Value));
        Assert.All(_links.All, link => AssertEarned(link, Allowance.CostOf(Acks) + Allowance.Signature));
    }

    [Fact]
    public void W7_each_batch_that_is_recorded_here_is_worth_one_root_however_many_calls_ask()
    {
        PeerLink link = _links.Of(new WitnessIndex(1))!;

        link.OnRecorded(3);
        link.OnRecorded(3);
        link.OnRecorded(5);

        AssertEarned(link, 5 * Allowance.Signature);
    }

    [Fact]
    public void W8_what_is_for_one_peer_goes_to_no_other()
    {
        _links.Post(new WitnessIndex(2), Acks, bytes: 1024);
        _links.PostTip(new WitnessIndex(3), new StreamId(Sha256.Hash([1])), Tip);

        AssertEarned(_links.Of(new WitnessIndex(1))!, 0);
        AssertEarned(_links.Of(new WitnessIndex(2))!, Allowance.CostOf(Acks) + Allowance.Signature);
        AssertEarned(_links.Of(new WitnessIndex(3))!, Allowance.CostOf(Tip));
    }

    [Fact]
    public async Task A_link_is_connected_while_its_peer_runs_and_again_when_that_is_back()
    {
        using CancellationTokenSource stop = new();
        PeerLink link = _links.Of(new WitnessIndex(1))!;
        Task running = link.RunAsync(stop.Token);
        Assert.False(link.IsConnected);

        foreach (bool runs in new[] { true, false, true })
        {
            await (runs ? _cluster.StartAsync(1) : _cluster.StopAsync(1));
            for (long begun = Stopwatch.GetTimestamp(); link.IsConnected != runs; await Task.Delay(10))
            {
                Assert.True(Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience, $"Though the peer {(runs ? "runs" : "ended")}, this is what the link says for so long.");
            }
        }

        await stop.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);
        Assert.False(link.IsConnected);
    }

    /// <summary>One faulty witness costs the others no processor, and writes nothing of its own into their logs.</summary>
    [Fact]
    public async Task A_peer_that_ends_each_session_at_once_is_dialled_ever_more_slowly()
    {
        await using EndingPeer peer = new(_cluster, 1);
        await peer.StartAsync();
        await using StringWriter log = new();
        NodeLog lines = new(log, _identity.Index);
        PeerLink link = new(new WitnessIndex(1), new PeerDialer(_identity, Limits, lines, TimeProvider.System), Limits, new CoreMailbox(), lines, TimeProvider.System);
        using CancellationTokenSource stop = new();
        Task running = link.RunAsync(stop.Token);
        for (long begun = Stopwatch.GetTimestamp(); peer.Sessions < 2; await Task.Delay(10))
        {
            Assert.True(Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience);
        }

        await Task.Delay(TimeSpan.FromSeconds(4));
        await stop.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);

        Assert.InRange(peer.Sessions, 2, 9);
        string[] written = log.ToString().Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries);
        Assert.All(written, line => Assert.StartsWith("witness 0 ", line, StringComparison.Ordinal));
        Assert.All(written, line => Assert.InRange(line.Length, 1, 700));
    }

    [Fact]
    public void When_a_peer_was_last_heard_is_told_in_milliseconds()
    {
        PeerLink link = _links.Of(new WitnessIndex(1))!;
        Assert.Equal(0UL, link.LastHeardMs);
        long heard = Stopwatch.GetTimestamp();
        link.Heard();

        SpinWait.SpinUntil(() => Stopwatch.GetElapsedTime(heard) > TimeSpan.FromMilliseconds(30));

        Assert.InRange(link.LastHeardMs, 20UL, (ulong)Stopwatch.GetElapsedTime(heard).TotalMilliseconds + 1);
    }

    /// <summary>What was told meanwhile was dropped: a new connection begins with all that matters.</summary>
    [Fact]
    public async Task W8_the_core_hears_of_a_new_connection()
    {
        await _cluster.StartAsync(1);
        CoreMailbox core = new();
        NodeLog log = new(TextWriter.Null, _identity.Index);
        PeerLink link = new(new WitnessIndex(1), new PeerDialer(_identity, Limits, log, TimeProvider.System), Limits, core, log, TimeProvider.System);
        using CancellationTokenSource stop = new();
        Task running = link.RunAsync(stop.Token);

        List<CoreInput> inputs = [];
        core.Take(ref inputs, (int)LocalCluster.Patience.TotalMilliseconds, out _);
        await stop.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);

        Assert.IsType<PeerConnectedInput>(Assert.Single(inputs));
    }

    private static void AssertEarned(PeerLink link, long amount)
    {
        Assert.Equal(TimeSpan.Zero, link.Allowance.Spend(amount, 0));
        Assert.NotEqual(TimeSpan.Zero, link.Allowance.Spend(1, 0));
    }
}
