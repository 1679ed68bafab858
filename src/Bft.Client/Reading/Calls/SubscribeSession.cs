using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client;

/// <summary>One call to one witness: dials, reads, verifies what is read, and tells the loop.</summary>
internal sealed class SubscribeSession(
    WitnessConnection connection, SessionOpener session, ReaderLoop loop, StartFrame start,
    SubscriptionChannel channel, CancellationToken ending)
{
    /// <summary>Dial permit, connection, session and start each have a <see cref="WitnessConnection.ConnectTimeout"/> at most, or all of them these together: nobody else serves meanwhile.</summary>
    private const int OpeningTimeouts = 3;

    /// <summary>A witness takes only 64 KiB from a connection that has not authenticated, and 32 calls may share it.</summary>
    private const int EarlyStartBytesMax = 1024;

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _over = CancellationTokenSource.CreateLinkedTokenSource(ending);
    private readonly ReceiverValidator _validator = loop.Driver.NewValidator();
    private bool _isOver;

    public WitnessIndex Witness => connection.Witness;

    public SubscriptionChannel Channel => channel;

    /// <summary>The driver wants no more of it.</summary>
    public void End()
    {
        lock (_gate)
        {
            if (!_isOver)
            {
                // The call must not unwind under the lock, where it could wait for a timeout that wants the lock too.
                _ = _over.CancelAsync();
            }
        }
    }

    public async Task RunAsync()
    {
        string reason = "The witness ended the call.";
        bool isRefusal = false;
        bool isFull = false;
        try
        {
            await ReadAsync(_over.Token).ConfigureAwait(false);
        }
        catch (RpcException refused) when (refused.StatusCode is StatusCode.Unauthenticated or StatusCode.PermissionDenied || SessionOpener.IsFull(refused))
        {
            reason = CallFailures.Describe(refused);
            isFull = SessionOpener.IsFull(refused);
            isRefusal = !isFull;
        }
        catch (Exception error)
        {
            // Whatever it was, and however a cancelled call puts it.
            reason = CallFailures.Describe(error);
        }

        lock (_gate)
        {
            _isOver = true;
            _over.Dispose();
        }

        try
        {
            await loop.PostAsync(driver => OnOver(driver, reason, isRefusal, isFull), ending).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The subscription was disposed.
        }
    }

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        if (channel == SubscriptionChannel.Bodies)
        {
            connection.OnServing();
        }

        Route route = connection.Receiving;
        using AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply> call = await OpenAsync(route, cancellationToken).ConfigureAwait(false);
        await loop.PostAsync(OnOpened, cancellationToken).ConfigureAwait(false);
        while (await call.ResponseStream.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            if (call.ResponseStream.Current is DirectoryFrame shown && start.Topic != ClusterDirectory.Topic)
            {
                session.OnDirectory?.Invoke(Witness, shown.Digest);
            }

            ReceivedFrame received = _validator.Read(Witness, channel, call.ResponseStream.Current);
            try
            {
                await loop.PostAsync(driver => OnReceived(driver, received), cancellationToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // The session is closed while its last frame waits for the loop: the room that it took is free again.
                received.Drop(loop.Driver.Credit);
                throw;
            }

            if (channel == SubscriptionChannel.Bodies)
            {
                if (received.Frame is HeartbeatFrame { CountedStoreBytes: { } storeBytes })
                {
                    loop.Committees?.CountStoreBytes(storeBytes);
                }

                // R6: credit before the next frame; what is not read waits at the witness.
                await loop.Driver.Credit.WaitForRoomAsync(loop.Time, cancellationToken).ConfigureAwait(false);
            }

            // A correct witness that has to wait tells the last tips only.
            if (received.Cost > 0)
            {
                await loop.AllowanceOf(Witness).PayAsync(received.Cost, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private async Task<AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply>> OpenAsync(Route route, CancellationToken cancellationToken)
    {
        using ProgressTimeout limit = new(route.Traffic, OpeningTimeouts * connection.ConnectTimeout, CancellationToken.None, periodsMax: 3);
        using CancellationTokenRegistration onTimeout = limit.Token.Register(End);
        bool isEarly = FrameCodec.LengthOf(start) <= EarlyStartBytesMax;
        AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply> call = await session
            .OpenAsync(route.Client.Subscribe, route, cancellationToken, isEarly ? start : null).ConfigureAwait(false);
        if (isEarly)
        {
            return call;
        }
        try
        {
            await call.RequestStream.WriteAsync(start, cancellationToken).ConfigureAwait(false);
            return call;
        }
        catch
        {
            call.Dispose();
            throw;
        }
    }

    private void OnOpened(ReaderDriver driver)
    {
        if (loop.IsOpen(this))
        {
            driver.OnOpened(Witness, channel);
        }
    }

    private void OnReceived(ReaderDriver driver, in ReceivedFrame received)
    {
        if (loop.IsOpen(this))
        {
            if (received.Frame is EndFrame { Reason: EndReason.Faulted } end)
            {
                loop.Notify(new RecordUnreadable(Witness, start.Topic, PlainText.Escape(end.Text)));
            }

            driver.OnReceived(received);
        }
        else
        {
            received.Drop(driver.Credit);
        }
    }

    private void OnOver(ReaderDriver driver, string reason, bool isRefusal, bool isFull)
    {
        if (loop.IsOpen(this))
        {
            loop.OnOver(this);
            driver.OnClosed(Witness, channel, reason, isRefusal);
            if (isFull)
            {
                driver.OnFull(Witness, reason);
            }
        }
    }
}
