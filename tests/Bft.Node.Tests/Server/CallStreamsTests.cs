using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Wire;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Node.Tests.Server;

/// <summary>What the witness's calls rely on, on real gRPC streams.</summary>
public sealed class CallStreamsTests
{
    private static readonly Slot Slot = new(new StreamId(Sha256.Hash([1])), Sequence.Zero);

    [Fact]
    public async Task A_caller_that_goes_away_is_a_cancellation_for_reads_and_writes()
    {
        Handler handler = new(async (requests, replies, context) =>
        {
            await replies.WriteAsync(new HeartbeatFrame());
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => requests.MoveNext(CancellationToken.None));
            await Task.Delay(Timeout.Infinite, context.CancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => requests.MoveNext(CancellationToken.None));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => replies.WriteAsync(new HeartbeatFrame()));
        });
        await using GrpcHost host = await GrpcHost.StartAsync(handler);
        using (AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply> call = new WitnessClient(host.Channel).Subscribe(default))
        {
            Assert.True(await call.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));
        }

        await handler.Ended;
    }

    [Fact]
    public async Task A_write_that_is_cancelled_while_it_waits_leaves_the_call_its_status()
    {
        TaskCompletionSource cancelled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource read = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Handler handler = new(async (requests, replies, _) =>
        {
            // Kestrel resets a call whose request is still open at its end. This test must see only a reset by the token.
            Assert.False(await requests.MoveNext(CancellationToken.None));
            using CancellationTokenSource stop = new();
            Task written = replies.WriteAsync(new BodyFrame(Slot, new byte[3 << 20]), stop.Token);
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => written);
            cancelled.SetResult();
            await read.Task;
            throw new RpcException(new Status(StatusCode.Unavailable, "stopping"));
        });
        await using GrpcHost host = await GrpcHost.StartAsync(handler);
        using AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply> call = new WitnessClient(host.Channel).Subscribe(default);
        await call.RequestStream.CompleteAsync();
        await await Task.WhenAny(cancelled.Task, handler.Ended);

        Assert.True(await call.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));
        read.SetResult();
        Assert.Equal("stopping", (await GrpcHost.FailureOf(call.ResponseStream.MoveNext())).Status.Detail);
    }

    [Fact]
    public async Task R6_a_range_is_not_gathered_in_memory_for_a_reader_that_takes_nothing()
    {
        List<PooledBuffer> bodies = [];
        Handler handler = new(async (_, replies, _) =>
        {
            RangeWriter<ISubscribeReply> writer = new(replies, TimeSpan.FromMilliseconds(100), TimeProvider.System);
            await Assert.ThrowsAsync<RpcException>(() => writer.WriteAsync(Range(), default).AsTask());
        });
        await using GrpcHost host = await GrpcHost.StartAsync(handler);
        using AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply> call = new WitnessClient(host.Channel).Subscribe(default);
        await handler.Ended;

        // The body was released although its write never ended, because the connection has its own copy.
        Assert.Throws<ObjectDisposedException>(() => Assert.Single(bodies).Memory);

        IEnumerable<Served<ISubscribeReply>> Range()
        {
            for (int i = 0; i < 20; i++)
            {
                bodies.Add(PooledBuffer.Rent(1 << 20));
                yield return new Served<ISubscribeReply>(new BodyFrame(Slot, bodies[i].Memory, bodies[i]), IsLast: i == 19);
            }
        }
    }

    internal sealed class Handler(DuplexStreamingServerMethod<ISubscribeRequest, ISubscribeReply> subscribe) : WitnessServiceBase
    {
        private readonly TaskCompletionSource<Task> _call = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Ended => _call.Task.Unwrap().WaitAsync(LocalCluster.Patience);

        public override Task Subscribe(IAsyncStreamReader<ISubscribeRequest> requestStream, IServerStreamWriter<ISubscribeReply> responseStream, ServerCallContext context)
        {
            Task call = subscribe(requestStream, responseStream, context);
            _call.SetResult(call);
            return call;
        }

        public override Task<IInfoReply> Info(IInfoRequest request, ServerCallContext context) => throw new NotSupportedException();

        public override Task Publish(IAsyncStreamReader<IPublishRequest> requestStream, IServerStreamWriter<IPublishReply> responseStream, ServerCallContext context) => throw new NotSupportedException();

        public override Task Fetch(IAsyncStreamReader<IFetchRequest> requestStream, IServerStreamWriter<IFetchReply> responseStream, ServerCallContext context) => throw new NotSupportedException();

        public override Task Evidence(IAsyncStreamReader<IEvidenceRequest> requestStream, IServerStreamWriter<IEvidenceReply> responseStream, ServerCallContext context) => throw new NotSupportedException();

        public override Task Status(IAsyncStreamReader<IStatusRequest> requestStream, IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context) => throw new NotSupportedException();
    }
}
