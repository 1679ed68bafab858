using System.Diagnostics;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Server;

public sealed class BoundedWriterTests
{
    private static readonly Slot Slot = new(new StreamId(Sha256.Hash([1])), Sequence.Zero);

    private readonly SlowReaders _slow = new(EdgeLimits.Default with { ResponseBufferBytes = 0, UnsentBytesPerIdentityMax = 10_000 }, TimeProvider.System);
    private bool _isAborted;

    public static TheoryData<string> Kinds => ["body", "batch"];

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task What_waits_for_its_reader_counts_with_its_body(string kind)
    {
        byte[] body = new byte[20_000];
        Task writing = kind == "body" ? WriteAsync<ISubscribeReply>(new BodyFrame(Slot, body)) : WriteAsync<IFetchReply>(new BatchFrame(new SignedBatch(new byte[1], default, body)));

        RpcException end = await Assert.ThrowsAsync<RpcException>(() => writing.WaitAsync(LocalCluster.Patience));

        Assert.Equal(StatusCode.ResourceExhausted, end.StatusCode);
        Assert.True(_isAborted);
    }

    [Fact]
    public async Task R6_a_key_whose_calls_hold_too_much_that_it_does_not_read_loses_the_one_that_waited_longest()
    {
        SlowReaders slow = new(EdgeLimits.Default with { ResponseBufferBytes = 0, UnsentBytesPerIdentityMax = 1_000_000 }, TimeProvider.System);
        bool[] aborted = new bool[3];
        Task[] writing = [.. Enumerable.Range(0, 3).Select(call =>
            new BoundedWriter<ISubscribeReply>(new Reader<ISubscribeReply>(new TaskCompletionSource().Task), slow, default, () => aborted[call] = true).WriteAsync(new BodyFrame(Slot, new byte[400_000], null)))];

        RpcException end = await Assert.ThrowsAsync<RpcException>(() => writing[0].WaitAsync(LocalCluster.Patience));

        Assert.Contains("SLOW_CONSUMER", end.Status.Detail, StringComparison.Ordinal);
        Assert.Equal([true, false, false], aborted);
        Assert.All(writing[1..], others => Assert.False(others.IsCompleted));
    }

    /// <summary>Here nothing may wait, and a body of this size always does for a moment.</summary>
    [Fact]
    public async Task R6_what_is_subscribed_to_fetched_and_asked_for_by_its_publisher_counts_alike()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        await cluster.StopAsync(0);
        await cluster.StartAsync(0, options => options with { Edge = options.Edge with { ResponseBufferBytes = 1024, UnsentBytesPerIdentityMax = 0 } });
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(1, 2, 3);
        await publisher.PublishAsync(new string('x', 500_000));
        using TestConnection connection = new(cluster, 0);
        FetchFrame all = new(publisher.Header.Id, Sequence.Zero, Sequence.Zero, WithBodies: true);

        using TestCall<ISubscribeRequest, ISubscribeReply> subscription = await connection.SubscribeAsync(
            cluster.Reader, new StartFrame(new Topic("orders"), StartPosition.Earliest, [], WithBodies: true));
        await AssertEndedAsync(subscription); // so it is stored
        using TestCall<IFetchRequest, IFetchReply> fetch = await connection.FetchAsync(cluster.Reader);
        await fetch.WriteAsync(all);
        await AssertEndedAsync(fetch);
        using TestCall<IPublishRequest, IPublishReply> own = await connection.PublishAsync(cluster.Publisher);
        await own.WriteAsync(all);
        await AssertEndedAsync(own);

        static Task AssertEndedAsync<TRequest, TReply>(TestCall<TRequest, TReply> call)
            where TRequest : class, IFrame
            where TReply : class, IFrame => Assert.ThrowsAsync<RpcException>(async () =>
            {
                while (await call.NextAsync() is not null)
                {
                }
            });
    }

    [Fact]
    public async Task R6_what_all_keys_hold_is_looked_at_while_the_witness_runs()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        await cluster.StopAsync(0);
        await cluster.StartAsync(0, options => options with
        {
            Edge = options.Edge with { ResponseBufferBytes = 1024, UnsentBytesMax = 0, SlowConsumerTimeout = TimeSpan.FromHours(1), SessionsPerIdentityMax = 1 },
        });
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(1, 2, 3);
        await publisher.PublishAsync(new string('x', 500_000)); // more than a connection takes for a reader that does not read
        using TestConnection connection = new(cluster, 0);

        using TestCall<ISubscribeRequest, ISubscribeReply> unread = await connection.SubscribeAsync(
            cluster.Reader, new StartFrame(new Topic("orders"), StartPosition.Earliest, [], WithBodies: true));

        // The key has its only session back. Another connection asks: one with very many refused calls ends, with all that is on it.
        using TestConnection asking = new(cluster, 0);
        long begun = Stopwatch.GetTimestamp();
        for (bool isOver = false; !isOver; await Task.Delay(10))
        {
            try
            {
                await asking.StatusAsync(cluster.Reader);
                isOver = true;
            }
            catch (RpcException) when (Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience)
            {
                // Not yet.
            }
        }
    }

    [Fact]
    public async Task A_write_that_fails_while_it_waits_fails_for_who_wrote()
    {
        TaskCompletionSource taken = new();
        Task writing = WriteAsync<ISubscribeReply>(new HeartbeatFrame(), taken.Task);
        Assert.False(writing.IsCompleted);

        taken.SetException(new IOException("the reader is gone"));

        await Assert.ThrowsAsync<IOException>(() => writing.WaitAsync(LocalCluster.Patience));
        Assert.False(_isAborted);
    }

    [Fact]
    public async Task Who_gives_a_write_up_waits_no_longer_for_it()
    {
        using CancellationTokenSource over = new();
        Task writing = new BoundedWriter<ISubscribeReply>(new Reader<ISubscribeReply>(new TaskCompletionSource().Task), _slow, default, () => { }).WriteAsync(new HeartbeatFrame(), over.Token);
        Assert.False(writing.IsCompleted);

        await over.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writing.WaitAsync(LocalCluster.Patience));
    }

    private Task WriteAsync<T>(T frame, Task? taken = null)
        where T : class, IFrame => new BoundedWriter<T>(new Reader<T>(taken ?? new TaskCompletionSource().Task), _slow, default, () => _isAborted = true).WriteAsync(frame);

    private sealed class Reader<T>(Task taken) : IServerStreamWriter<T>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(T message) => taken;

        public Task WriteAsync(T message, CancellationToken cancellationToken) => WriteAsync(message);
    }
}
