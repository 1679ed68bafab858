using System.Threading.Channels;
using Bft.Protocol.Membership;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Client;

/// <summary>
/// Writes certificates back to witnesses that seem to lack them, and sends the batches that they then request (R5).
/// This is rare, so a call to a witness stays open only while there is something to send.
/// </summary>
/// <remarks>The reader's loop calls <see cref="Send"/>, and replies are posted to that loop.</remarks>
internal sealed class WriteBackSender(IReadOnlyList<WitnessConnection> connections, SessionOpener session, Func<ReceiverInput, CancellationToken, ValueTask> post, Func<WitnessIndex, Allowance> allowanceOf)
{
    /// <summary>By default this allows two minutes, in which a largest batch passes a line of 300 kbit/s.</summary>
    private const int PeriodsMax = 24;

    private readonly Channel<IPublishRequest>?[] _open = new Channel<IPublishRequest>?[CommitteeSize.Max];

    /// <summary>Opens a call, unless one is open.</summary>
    /// <remarks>Bounded: while earlier frames wait none are added; they come again with the role's back-off, or when the witness asks again.</remarks>
    /// <returns>Ends with the call that was opened for it.</returns>
    public Task Send(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames, CancellationToken cancellationToken)
    {
        Channel<IPublishRequest>? open = _open[witness.Value];
        Channel<IPublishRequest> waiting = open ?? Channel.CreateUnbounded<IPublishRequest>();
        if (waiting.Reader.Count == 0)
        {
            foreach (IPublishRequest frame in frames)
            {
                waiting.Writer.TryWrite(frame);
            }
        }

        _open[witness.Value] = waiting;
        return open is null ? Task.Run(() => RunAsync(witness, waiting, cancellationToken), CancellationToken.None) : Task.CompletedTask;
    }

    private async Task RunAsync(WitnessIndex witness, Channel<IPublishRequest> waiting, CancellationToken cancellationToken)
    {
        try
        {
            await CallAsync(connections.First(connection => connection.Witness == witness), waiting.Reader, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // Tried again by the role as long as it is needed.
        }

        try
        {
            await post(_ => _open[witness.Value] = null, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The subscription was disposed.
        }
    }

    private async Task CallAsync(WitnessConnection connection, ChannelReader<IPublishRequest> waiting, CancellationToken cancellationToken)
    {
        Route route = connection.Receiving;
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using ProgressTimeout idle = new(route.Traffic, connection.ConnectTimeout, ending.Token, PeriodsMax);
        using AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> call = route.Client.PublishWithoutListening(new CallOptions(cancellationToken: idle.Token));
        await session.OpenAsync(call, route, idle.Token).ConfigureAwait(false);
        Task reading = ReadAsync(connection, call.ResponseStream, idle);
        try
        {
            while (await waiting.WaitToReadAsync(idle.Token).ConfigureAwait(false) && waiting.TryRead(out IPublishRequest? frame))
            {
                await call.RequestStream.WriteAsync(frame, idle.Token).ConfigureAwait(false);
                idle.Restart();
            }
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ReadAsync(WitnessConnection connection, IAsyncStreamReader<IPublishReply> replies, ProgressTimeout idle)
    {
        while (await replies.MoveNext(idle.Token).ConfigureAwait(false))
        {
            IPublishReply reply = replies.Current;
            if (reply is not HeartbeatFrame)
            {
                idle.Restart();
                await post(driver => driver.OnHandOverReply(connection.Witness, reply), idle.Token).ConfigureAwait(false);
            }

            await allowanceOf(connection.Witness).PayAsync(Allowance.CostOf(reply), idle.Token).ConfigureAwait(false);
        }
    }
}
