using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Node;

/// <summary>
/// Fetches from a peer what a validator asks for, and passes the verified frames to the core. The bytes in progress are
/// bounded for each call.
/// </summary>
internal sealed class PeerFetches(PeerDialer dialer, CoreMailbox core, ByteBudget input, EdgeLimits limits)
{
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
        while (!validator.IsComplete && await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(limits.HelloTimeout, cancellationToken))
        {
            ValidatedFrame taken = validator.Take(call.ResponseStream.Current);
            if (taken.Fault is { } fault)
            {
                throw new RpcException(new Status(StatusCode.DataLoss, fault));
            }

            if (taken.Input is { } arrived)
            {
                await core.PostAsync(arrived, budget, cancellationToken);
            }
        }
    }
}
