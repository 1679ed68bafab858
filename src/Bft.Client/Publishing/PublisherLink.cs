using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Client;

/// <summary>A publisher's sessions with one witness: what waits is written, what comes is verified here, outside the driver's task, and posted.</summary>
internal sealed class PublisherLink(WitnessConnection connection, SessionOpener session, PublisherLoop loop, SendQueue queue, Action<ClientNotice> notify, Action<WitnessIndex> onHeldBack)
{
    /// <summary>What a batch is answered with: an ack bundle, whose root is perhaps its own, and a tip.</summary>
    private const long AnswerCost = Allowance.Signature + (6 * Allowance.Frame);

    /// <summary>Answers that are saved up: those of the batches in flight.</summary>
    private const int AnswersMax = 32;

    /// <summary>Inquiries whose answers are free: one may show a hundred incarnations, and is asked for again when it is late.</summary>
    private const int InquiriesMax = 4;

    private readonly Allowance _earned = new(perSecond: Allowance.Frame, AnswersMax * AnswerCost); // time pays for heartbeats
    private Task _paid = Task.CompletedTask; // outlasts a session: else a witness would end the call to be read again at once
    private int _inquiries; // not answered; raised by the writer only, lowered by the reader only
    private bool _isHeldBack; // said once

    public WitnessIndex Witness => connection.Witness;

    public SendQueue Queue => queue;

    public Task RunAsync(CancellationToken cancellationToken) => Redial.RunAsync(
        SessionAsync,
        error =>
        {
            notify(new WitnessLost(Witness, CallFailures.Describe(error)));
            if (error is RpcException { StatusCode: StatusCode.Unauthenticated or StatusCode.PermissionDenied })
            {
                string? otherCluster = (error as OtherClusterException)?.Status.Detail;
                _ = loop.PostAsync(driver => driver.OnNotAdmitted(Witness, otherCluster), cancellationToken).AsTask();
            }
            else if (SessionOpener.IsFull(error))
            {
                _ = loop.PostAsync(driver => driver.OnFull(Witness, CallFailures.Describe(error)), cancellationToken).AsTask();
            }
        },
        session.Time,
        cancellationToken);

    private async Task SessionAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Route route = connection.Publishing;
        using AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> call = await session.OpenAsync(route.Client.PublishWithoutListening, route, ending.Token).ConfigureAwait(false);
        notify(new WitnessReached(Witness));
        Queue.Open();
        Task writing = Task.CompletedTask;
        Task reading = Task.CompletedTask;
        try
        {
            await loop.PostAsync(driver => driver.OnConnected(Witness), cancellationToken).ConfigureAwait(false);
            writing = WriteAsync(call.RequestStream, ending.Token);
            reading = ReadAsync(call.ResponseStream, cost => _earned.PayAsync(cost, route.Allowance, cancellationToken).AsTask(), ending.Token);
            await (await Task.WhenAny(reading, writing).ConfigureAwait(false)).ConfigureAwait(false);
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Queue.Close();
            await loop.PostAsync(driver => driver.OnDisconnected(Witness), CancellationToken.None).ConfigureAwait(false);
        }
    }

    private async Task WriteAsync(IClientStreamWriter<IPublishRequest> requests, CancellationToken cancellationToken)
    {
        while (true)
        {
            (IPublishRequest frame, SharedBody? body) = await Queue.TakeAsync(cancellationToken).ConfigureAwait(false);
            if (frame is InquiryFrame && Volatile.Read(ref _inquiries) < InquiriesMax)
            {
                Interlocked.Increment(ref _inquiries);
            }

            using (body)
            {
                await requests.WriteAsync(frame, cancellationToken).ConfigureAwait(false);
                _earned.Earn(body is null && frame is not ClaimFrame ? Allowance.Frame : AnswerCost);
            }
        }
    }

    private async Task ReadAsync(IAsyncStreamReader<IPublishReply> replies, Func<long, Task> pay, CancellationToken cancellationToken)
    {
        PublishReplies verifier = loop.RepliesOf(Witness);
        await _paid.WaitAsync(cancellationToken).ConfigureAwait(false);
        while (await replies.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            IPublishReply frame = replies.Current;
            if (frame is DirectoryFrame shown)
            {
                session.OnDirectory?.Invoke(Witness, shown.Digest);
            }

            VerifiedReply? reply = verifier.Verify(frame);
            long cost = verifier.TakeCost(frame);
            if (reply is StandingReply && Volatile.Read(ref _inquiries) > 0)
            {
                Interlocked.Decrement(ref _inquiries);
                cost = 0;
            }

            _paid = pay(cost);
            if (reply is BadReply bad)
            {
                // It comes from a faulty witness: its session ends.
                notify(new WitnessMisbehaved(Witness, bad.What));
                throw new SessionEndedException(bad.What);
            }

            if (reply is RefusalReply { Refusal.Refusal.Reason: RefusalReason.TooFarAhead } && !_isHeldBack)
            {
                _isHeldBack = true;
                onHeldBack(Witness);
            }

            if (reply is not null)
            {
                await loop.PostAsync(driver => driver.OnReply(Witness, reply), cancellationToken).ConfigureAwait(false);
            }

            await _paid.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
