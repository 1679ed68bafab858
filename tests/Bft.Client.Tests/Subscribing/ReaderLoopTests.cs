using System.Collections.Concurrent;
using System.Diagnostics;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

/// <summary>The loop around the driver, and its calls to a witness that serves what the test says. Nobody else is there.</summary>
public sealed class ReaderLoopTests : IAsyncDisposable
{
    private static readonly WitnessIndex Server = new(0);

    private readonly TestCluster _committee = new();
    private readonly LocalCluster _cluster = new();
    private readonly CancellationTokenSource _ending = new();
    private readonly SemaphoreSlim _reached = new(0);
    private readonly ConcurrentQueue<ClientNotice> _notices = [];
    private readonly WitnessConnection[] _connections;
    private readonly WitnessSource _source;
    private readonly ReaderLoop _loop;

    public ReaderLoopTests()
    {
        _connections = [.. _cluster.File.Witnesses.Select(witness => new WitnessConnection(witness, _cluster.File.Limits, TimeSpan.FromSeconds(5), _ => { }))];
        _source = NewSource("orders");
        _loop = _source.Loop;
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await _source.DisposeAsync();
        Array.ForEach(_connections, connection => connection.Dispose());
        await _cluster.DisposeAsync();
        _committee.Dispose();
        _reached.Dispose();
        _ending.Dispose();
    }

    [Fact]
    public void R4_new_subscriptions_spread_over_the_witnesses_that_none_has_had_to_leave()
    {
        ((ICallOutputs)_loop).Notify(new WitnessLost(Server, "It is silent."));

        Assert.Equal(
            _connections.Select(connection => connection.Witness).Except([Server]).ToHashSet(),
            [.. Enumerable.Range(0, 200).Select(_ => ReaderLoop.ChooseFirst(_connections)!.Value)]);
        Array.ForEach(_connections, connection => connection.OnLost());
        Assert.Null(ReaderLoop.ChooseFirst(_connections));
    }

    /// <summary>A key has places for so many calls at each witness.</summary>
    [Fact]
    public async Task R4_a_witness_that_is_left_has_no_call_of_ours_any_more()
    {
        await using ByzantineWitness liar = await ByzantineWitness.StartAsync(_cluster, Server.Value, new CertifiedFrame(new byte[1], []));

        Run();

        await liar.Left;
    }

    /// <summary>Else whoever dials a witness again would leave it at once, for what the last call brought.</summary>
    [Fact]
    public async Task R4_nothing_of_a_call_that_was_left_is_taken_for_the_next_one_s()
    {
        await using ByzantineWitness witness = await ByzantineWitness.StartAsync(_cluster, Server.Value, new CertifiedFrame(new byte[1], []));
        witness.Serves = new TaskCompletionSource().Task;
        Run();
        await ReachedAsync();
        await witness.Asked;
        (witness.Serves, witness.IsBrief) = (Task.CompletedTask, true);
        StartFrame start = new(new Topic("orders"), StartPosition.Earliest, [], WithBodies: true);
        SubscribeSession left = new(_connections[Server.Value], new SessionOpener(_cluster.Committee.Cluster, _cluster.Reader), _loop, start, SubscriptionChannel.Bodies, _ending.Token);

        await left.RunAsync().WaitAsync(LocalCluster.Patience);

        TaskCompletionSource handled = new();
        await _loop.PostAsync(_ => handled.SetResult(), CancellationToken.None);
        await handled.Task.WaitAsync(LocalCluster.Patience);
        Assert.Equal(1, witness.Forged);
        Assert.Equal(0, _reached.CurrentCount);
        Assert.DoesNotContain(_notices, notice => notice is WitnessMisbehaved || notice is WitnessLost lost && lost.Witness == Server);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task R4_who_waits_for_its_turn_at_one_witness_for_long_is_served_by_the_next()
    {
        await using ByzantineWitness next = await ByzantineWitness.StartAsync(_cluster, 1);
        CancellationToken deadline = Clients.Deadline;
        List<Permit> others = [];
        while (others.Count < DialPermits.AtOnceMax)
        {
            others.Add(await DialPermits.TakeAsync(_cluster.File.Witnesses[Server.Value].Address, deadline));
        }

        Run();

        await next.Asked;
        others.ForEach(turn => turn.Dispose()); // a later cluster may have the same port
    }

    /// <summary>Otherwise less and less would be read, and in the end nothing.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1100)] // more than the loop queues
    public async Task R6_what_was_read_when_its_call_was_ended_leaves_its_room_to_others(int waiting)
    {
        TaskCompletionSource serves = new();
        await using ByzantineWitness witness = await ByzantineWitness.StartAsync(_cluster, Server.Value, new BodyFrame(new Slot(default, Sequence.Zero), new byte[100]));
        witness.Serves = serves.Task;
        Run();
        await ReachedAsync();
        using ManualResetEventSlim isRead = new();
        await _loop.PostAsync(
            driver =>
            {
                isRead.Wait(LocalCluster.Patience);
                driver.OnReceived(new ReceivedFrame(Server, SubscriptionChannel.Bodies, new HeartbeatFrame(), Fault: "The test leaves it."));
            },
            CancellationToken.None);
        for (int i = 0; i < waiting; i++)
        {
            _ = _loop.PostAsync(_ => { }, _ending.Token).AsTask();
        }

        serves.SetResult();
        await Until(() => _loop.Driver.Credit.Bytes > 0);
        witness.Serves = new TaskCompletionSource().Task;
        isRead.Set();

        await Until(() => _loop.Driver.Credit.Bytes == 0);
    }

    [Fact]
    public async Task R6_a_witness_that_serves_the_same_again_and_again_is_read_as_fast_as_it_may_cost()
    {
        VerifiedBatch batch = _committee.Stream().Append();
        CertifiedFrame frame = new(_committee.Certify(batch.Reference).Certificate.Bytes, [SignedStatement.From(batch.Statement)]);
        await using ByzantineWitness witness = await ByzantineWitness.StartAsync(_cluster, Server.Value, [.. Enumerable.Repeat(frame, 3000)]);

        Run();

        await Until(() => _loop.AllowanceOf(Server).Spend(0, (long)Stopwatch.GetElapsedTime(0).TotalMicroseconds) > TimeSpan.Zero);
    }

    [Fact]
    public async Task C2_witnesses_are_told_of_a_fork_though_the_subscription_ends_with_it()
    {
        TaskCompletionSource<IPublishRequest> told = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using ByzantineWitness witness = await ByzantineWitness.StartAsync(_cluster, Server.Value);
        witness.OnPublish = async (requests, replies, _) =>
        {
            await ByzantineWitness.WelcomeAsync(requests, replies);
            await requests.MoveNext(Clients.Deadline);
            told.SetResult(requests.Current);
        };
        Run();
        await ReachedAsync();

        await _loop.PostAsync(
            _ =>
            {
                ICallOutputs outputs = _loop;
                outputs.HandOver(Server, [new InquiryFrame(new Topic("told"))]);
                outputs.Forked(new Fork(default, null, null!), []);
            },
            CancellationToken.None);

        await Assert.ThrowsAsync<ForkException>(() => _source.Deliveries.Completion.WaitAsync(LocalCluster.Patience));
        await _source.DisposeAsync().AsTask().WaitAsync(LocalCluster.Patience);
        Assert.IsType<InquiryFrame>(await told.Task.WaitAsync(LocalCluster.Patience));
    }

    /// <summary>Whoever reads gets the reason; who looks for errors that nobody saw shall not find it there too.</summary>
    [Fact]
    public async Task Why_a_subscription_ended_is_told_to_its_reader_and_to_nobody_else()
    {
        string topic = $"{Guid.NewGuid()}";
        using UnobservedErrors unobserved = new();
        WeakReference loop = await RefuseAsync(NewSource(topic));
        await Until(() =>
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
            return !loop.IsAlive;
        });

        Assert.DoesNotContain(unobserved.Found, error => error.Contains(topic, StringComparison.Ordinal));

        static async Task<WeakReference> RefuseAsync(WitnessSource refused)
        {
            await refused.Loop.PostAsync(_ => ((ICallOutputs)refused.Loop).Refused("The test does not let it read."), CancellationToken.None);
            refused.Run();
            await Assert.ThrowsAsync<SubscriptionRefusedException>(() => refused.Deliveries.Completion);
            await refused.DisposeAsync();
            return new WeakReference(refused);
        }
    }

    private WitnessSource NewSource(string topic)
    {
        SessionOpener session = new(_cluster.Committee.Cluster, _cluster.Reader);
        CommitteeView view = new(new ClusterFile(_committee.Genesis, "test", _cluster.File.Witnesses, [], []), session, _connections, CancellationToken.None);
        ReadPlan plan = new(new Topic(topic), new SubscriptionOptions { FirstServing = Server, SilenceMax = LocalCluster.Patience });
        return new WitnessSource(view, committees: null, plan, cursor: null, Note);
    }

    private void Run() => _source.Run();

    /// <summary>Both calls to the server are open: for bodies, and for tips.</summary>
    private async Task ReachedAsync()
    {
        Assert.True(await _reached.WaitAsync(LocalCluster.Patience));
        Assert.True(await _reached.WaitAsync(LocalCluster.Patience));
    }

    private void Note(ClientNotice notice)
    {
        _notices.Enqueue(notice);
        if (notice is WitnessReached)
        {
            _reached.Release();
        }
    }

    private static async Task Until(Func<bool> isSo)
    {
        CancellationToken deadline = Clients.Deadline;
        while (!isSo())
        {
            await Task.Delay(1, deadline);
        }
    }
}
