using Bft.Protocol.Witnessing;
using Bft.Wire;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Node;

/// <summary>
/// Fetches from a peer what a validator asks for, and passes the verified frames to the core. The bytes in progress are
/// bounded for each call.
/// </summary>
internal sealed class PeerFetches(PeerDialer dialer, CoreMailbox core, ByteBudget input, EdgeLimits limits, TimeProvider time)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan HeartbeatPause = TimeSpan.FromMilliseconds(10);

    /// <summary>Null if tiering is off.</summary>
    public DiskThrottle? Throttle { get; init; }

    /// <summary>Runs a catch-up fetch, and tells the core how many bytes arrive, so that it can judge the progress.</summary>
    public async Task RunAsync(FetchOrder order, PeerChannel channel, IFetchValidator validator, CancellationToken cancellationToken)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task reporting = ReportAsync(order, channel.Traffic, over.Token);
        try
        {
            await RunAsync(channel, validator, cancellationToken);
        }
        finally
        {
            await over.CancelAsync();
            await reporting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <param name="channel">To the peer.</param>
    /// <param name="validator">Of this call alone.</param>
    /// <param name="cancellationToken">The fetch is given up.</param>
    /// <exception cref="RpcException">The call failed, or the peer sent what does not hold.</exception>
    /// <exception cref="TimeoutException">The peer is silent.</exception>
    public async Task RunAsync(PeerChannel channel, IFetchValidator validator, CancellationToken cancellationToken)
    {
        using AsyncDuplexStreamingCall<IFetchRequest, IFetchReply> call = new WitnessClient(channel.Calls).Fetch(new CallOptions(cancellationToken: cancellationToken));
        await dialer.OpenAsync(call, channel);
        await call.RequestStream.WriteAsync(validator.Request, cancellationToken);

        ByteBudget budget = new(limits.InputBytesPerCallMax, input);
        while (!validator.IsComplete && await MoveNextAsync(call.ResponseStream, channel.Traffic, cancellationToken))
        {
            ValidatedFrame taken = validator.Take(call.ResponseStream.Current);
            if (taken.Fault is { } fault)
            {
                throw new RpcException(new Status(StatusCode.DataLoss, fault));
            }

            if (taken.Input is { } arrived)
            {
                await (Throttle?.TakeAsync(arrived.Bytes, cancellationToken) ?? ValueTask.CompletedTask);
                await core.PostAsync(arrived, budget, cancellationToken);
            }

            if (call.ResponseStream.Current is HeartbeatFrame)
            {
                // A correct peer sends four a second, and a faulty one must not keep the core busy with them.
                await Task.Delay(HeartbeatPause, time, cancellationToken);
            }
        }
    }

    /// <summary>Waits for as long as the connection is busy. The core limits the time of the whole fetch.</summary>
    private async Task<bool> MoveNextAsync(IAsyncStreamReader<IFetchReply> replies, Traffic traffic, CancellationToken cancellationToken)
    {
        Task<bool> next = replies.MoveNext(CancellationToken.None);
        if (next.IsCompleted)
        {
            return await next;
        }

        using ProgressTimeout limit = new(traffic, limits.HelloTimeout, cancellationToken, periodsMax: int.MaxValue, time);
        try
        {
            return await next.WaitAsync(limit.Token);
        }
        catch (OperationCanceledException cause) when (!cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException($"The peer sent next to nothing for {limits.HelloTimeout.TotalSeconds} s.", cause);
        }
    }

    private async Task ReportAsync(FetchOrder order, Traffic traffic, CancellationToken cancellationToken)
    {
        ByteBudget budget = new(limits.InputBytesPerCallMax, input);
        using PeriodicTimer timer = new(ReportInterval, time);
        long reported = traffic.Received;
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            long more = traffic.Received - reported;
            if (more > 0)
            {
                reported += more;
                await core.PostAsync(new FetchBytesInput(order, more), budget, cancellationToken);
            }
        }
    }
}
