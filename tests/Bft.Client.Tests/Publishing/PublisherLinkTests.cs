using System.Diagnostics;
using Bft.Client.Tests.Support;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Client.Tests.Publishing;

/// <summary>A publisher's sessions with one witness, which says what the test says.</summary>
public sealed class PublisherLinkTests : IAsyncDisposable
{
    private static readonly AcksFrame Garbage = new(new byte[1]);
    private static readonly Topic Topic = new("orders");

    private readonly LocalCluster _cluster = new();
    private readonly MemoryShare _memory = new PublishMemory(1024 * 1024).Join();
    private readonly SendQueue _queue;
    private readonly List<ClientNotice> _notices = [];
    private int _heldBack;
    private long _debt; // made with another client of the process
    private bool _isAsked;

    public PublisherLinkTests() => _queue = new SendQueue(1024, _memory);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_witness_that_answers_what_no_correct_one_does_is_left_and_that_is_said()
    {
        await RunAsync(sessions: 1, _ => { }, Garbage);

        Assert.Collection(_notices, notice => Assert.IsType<WitnessReached>(notice), notice => Assert.IsType<WitnessMisbehaved>(notice), notice => Assert.IsType<WitnessLost>(notice));
    }

    [Fact]
    public async Task That_a_witness_holds_back_a_run_of_the_future_is_said_once()
    {
        RefusalFrame refusal = new(new Slot(default, Sequence.Zero), RefusalReason.TooFarAhead);

        await RunAsync(sessions: 2, _ => { }, refusal, refusal, Garbage);

        Assert.Equal(1, _heldBack);
    }

    /// <summary>Else a witness could take all of a publisher's processor with answers that nobody asked for.</summary>
    [Fact]
    public async Task A_witness_that_cost_the_process_more_than_it_may_is_read_on_when_time_has_paid()
    {
        TimeSpan wait = TimeSpan.FromMilliseconds(500);
        _debt = Allowance.DefaultMax + (long)(Allowance.DefaultPerSecond * wait.TotalSeconds);
        long begun = Stopwatch.GetTimestamp();

        await RunAsync(sessions: 1, _ => { }, Costly(), Garbage);

        Assert.InRange(Stopwatch.GetElapsedTime(begun), wait, TimeSpan.MaxValue);
    }

    [Fact]
    public async Task A_debt_outlasts_the_call()
    {
        TimeSpan wait = TimeSpan.FromSeconds(3);
        _debt = Allowance.DefaultMax + (long)(Allowance.DefaultPerSecond * wait.TotalSeconds);
        long begun = Stopwatch.GetTimestamp();

        await RunAsync(sessions: 2, _ => { }, new AcksFrame(new byte[1300 * 1024]));

        Assert.InRange(Stopwatch.GetElapsedTime(begun), wait, TimeSpan.MaxValue);
    }

    /// <summary>A thousand publishers that start together would else wait for one another's answers.</summary>
    [Fact]
    public Task P7_the_answer_to_an_inquiry_and_heartbeats_wait_for_no_debt()
    {
        (_debt, _isAsked) = (3600 * Allowance.DefaultPerSecond, true);

        return RunAsync(sessions: 1, _ => { }, Costly(), new HeartbeatFrame(), Garbage);
    }

    /// <summary>It is memory, for each publisher of a process.</summary>
    [Fact]
    public async Task A_witness_can_send_little_ahead_to_a_publisher_that_does_not_read_it()
    {
        const int FrameBytes = 16 * 1024;
        TaskCompletionSource<int> ahead = new();
        await using ByzantineWitness witness = await ByzantineWitness.StartAsync(_cluster, 0);
        witness.OnPublish = async (_, replies, end) =>
        {
            for (int bytes = 0; ; bytes += FrameBytes)
            {
                Task writing = replies.WriteAsync(new AcksFrame(new byte[FrameBytes]), end);
                if (await Task.WhenAny(writing, Task.Delay(TimeSpan.FromSeconds(1), end)) != writing)
                {
                    ahead.TrySetResult(bytes);
                }

                await writing;
            }
        };
        using WitnessConnection connection = new(_cluster.File.Witnesses[0], _cluster.File.Limits, LocalCluster.Patience, _ => { });

        using AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> call = connection.Publishing.Client.Publish(new CallOptions());

        Assert.InRange(await ahead.Task.WaitAsync(LocalCluster.Patience), 0, 256 * 1024); // with what waits at its own side
    }

    [Fact]
    public async Task P3_between_two_sessions_nothing_is_kept_for_the_witness()
    {
        SharedBody body = SharedBody.Rent(1);

        await RunAsync(sessions: 1, queue => queue.Add(new BatchFrame(new SignedBatch(default, default, body.Memory, body)), default, _ => false), Garbage);

        body.Dispose();
        Assert.True(SharedBodies.IsGivenBack(body));
    }

    /// <summary>Not known, or not believed, as where cluster.yaml is another cluster's: nothing would come of waiting.</summary>
    [Theory]
    [InlineData(StatusCode.PermissionDenied)]
    [InlineData(StatusCode.Unauthenticated)]
    public async Task Who_is_let_in_by_too_few_witnesses_is_told_so(StatusCode why)
    {
        await using ByzantineWitness one = await ByzantineWitness.StartAsync(_cluster, 0);
        await using ByzantineWitness other = await ByzantineWitness.StartAsync(_cluster, 1);
        one.OnPublish = other.OnPublish = (_, _, _) => throw new RpcException(new Status(why, "The test lets nobody in."));
        await using BftClient client = _cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Topic);

        await Assert.ThrowsAsync<PublishRefusedException>(() => publisher.PublishAsync(new Message("x"u8.ToArray()), Clients.Deadline).AsTask());
    }

    /// <summary>More signatures than one publisher saves up for.</summary>
    private StandingFrame Costly()
    {
        using TestPublisher publisher = new(_cluster);
        SignedBatch batch = publisher.Append();
        return new StandingFrame(Topic, Originals: [.. Enumerable.Repeat(new SignedStatement(batch.Statement, batch.Signature), 40)], Certificates: []);
    }

    /// <summary>So many sessions, in each of which the witness sends these frames and waits.</summary>
    private async Task RunAsync(int sessions, Action<SendQueue> onLost, params IPublishReply[] frames)
    {
        await using ByzantineWitness witness = await ByzantineWitness.StartAsync(_cluster, 0);
        witness.OnPublish = async (requests, replies, end) =>
        {
            await ByzantineWitness.WelcomeAsync(requests, replies);
            if (_isAsked)
            {
                Task<bool> asked = requests.MoveNext(end);
                while (await Task.WhenAny(asked, Task.Delay(50, end)) != asked)
                {
                    _queue.Add(new InquiryFrame(Topic)); // dropped until the session is open
                }
            }

            foreach (IPublishReply frame in frames)
            {
                await replies.WriteAsync(frame, end);
            }

            await Task.Delay(Timeout.Infinite, end);
        };
        using WitnessConnection connection = new(_cluster.File.Witnesses[0], _cluster.File.Limits, TimeSpan.FromSeconds(5), _ => { });
        using WitnessConnection neighbour = new(_cluster.File.Witnesses[0], _cluster.File.Limits, connection.ConnectTimeout, _ => { });
        using CancellationTokenSource over = new(LocalCluster.Patience);
        PublisherLoop loop = new(_cluster.Committee, _cluster.Publisher, Topic, new BatchFiller(_cluster.File.Limits, Client.PublisherOptions.Default, _memory), null, _ => { });
        PublisherLink link = new(connection, new SessionOpener(_cluster.Committee.Cluster, _cluster.Publisher), loop, _queue, Note, _ => _heldBack++);

        neighbour.Publishing.Allowance.Spend(_debt, (long)Stopwatch.GetElapsedTime(0).TotalMicroseconds);
        await link.RunAsync(over.Token);
        Assert.Equal(0, sessions);

        void Note(ClientNotice notice)
        {
            _notices.Add(notice);
            if (notice is WitnessLost)
            {
                onLost(_queue);
                if (--sessions == 0)
                {
                    over.Cancel();
                }
            }
        }
    }
}
