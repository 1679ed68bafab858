using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>One MQTT connection over any transport: its life cycle, and the loop that reads its packets.</summary>
internal sealed class MqttConnection(
    Transport transport, Attachment client, ConnectionTerms terms, PacketCodec codec, SessionPackets session, PublishPackets publishes,
    Signal room, CancellationTokenSource reading, Broker broker, UploadBudget uploads, Monitoring monitoring, TimeProvider time)
{
    public static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan InputPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan LingerSilence = TimeSpan.FromMilliseconds(500);

    private UploadBudget.Upload? _upload;
    private volatile MqttRefusal? _leaving;
    private long _reads; // odd while the connection waits for input
    private SequencePosition? _unread; // the end of the input that is being handled

    /// <param name="stopping">Asks the client to leave.</param>
    public async Task RunAsync(CancellationToken stopping)
    {
        client.Leave = Leave;
        client.OnEnded = OnEnded;
        monitoring.CountConnection(1);
        try
        {
            await ServeAsync(stopping);
        }
        finally
        {
            monitoring.CountConnection(-1);
        }
    }

    private static bool IsDisconnection(Exception error) =>
        error is IOException or OperationCanceledException or WebSocketException or ObjectDisposedException;

    private void End(MqttRefusal? refusal) => broker.End(client, refusal);

    /// <summary>
    /// The client's last messages and its DISCONNECT may still be arriving, so reading goes on until the input pauses.
    /// </summary>
    private void Leave(MqttRefusal reason)
    {
        if (!client.IsAccepted)
        {
            End(reason);
        }
        else if (Interlocked.CompareExchange(ref _leaving, reason, null) is null)
        {
            reading.CancelAfter(GoodbyeTimeout);
            _ = LeaveAsync(reason);
        }
    }

    private async Task LeaveAsync(MqttRefusal reason)
    {
        long reads;
        do
        {
            reads = _reads;
            await Task.Delay(InputPause, time, CancellationToken.None);
        }
        while (!client.IsEnded && (reads != _reads || reads % 2 == 0 || transport.HasInput?.Invoke() == true));

        (client.IsEnded ? null : transport.StopInput ?? (() => End(reason)))?.Invoke();
    }

    private async Task ServeAsync(CancellationToken stopping)
    {
        using CancellationTokenSource writing = time.StartTimeout(Timeout.InfiniteTimeSpan, CancellationToken.None);
        Task written = WriteAsync(writing.Token);
        MqttRefusal? refusal;
        await using (stopping.Register(() => Leave(new MqttRefusal(Reason.ShuttingDown, "The gateway is stopping."))))
        {
            refusal = await GuardAsync(ReadAsync());
        }

        _upload?.Dispose();
        bool owesAcks = refusal is { Reason: not Reason.KeepAliveTimeout } && !publishes.IsIdle;
        if (owesAcks)
        {
            reading.CancelAfter(GoodbyeTimeout);
        }

        if (owesAcks || _leaving is { Reason: Reason.ShuttingDown })
        {
            // A client that gets its acknowledgements has nothing to repeat on its next connection.
            await publishes.WhenPublishedAsync(reading.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        End(refusal ?? _leaving);
        writing.CancelAfter(GoodbyeTimeout);
        Task drained = publishes.DrainAsync();
        bool hasLastWords = owesAcks || (codec.IsV5 && refusal is not null);
        await Task.WhenAll(written, hasLastWords ? GuardAsync(LingerAsync(writing.Token)) : Task.CompletedTask);
        transport.Close?.Invoke();
        await drained;
    }

    /// <summary>A write that fails does not end the connection, because what the client has sent can still be read.</summary>
    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        try
        {
            await client.Writer.RunAsync(client, cancellationToken);
        }
        catch (MqttRefusal refusal)
        {
            monitoring.OnRefused(terms.Name, refusal.Message);
            End(null);
        }
        catch (Exception error) when (!IsDisconnection(error) && error is not NotSupportedException)
        {
            monitoring.Log.Defect(error);
            End(null);
        }
        catch (Exception error) when (IsDisconnection(error) || error is NotSupportedException)
        {
            // A closed WebSocket throws the second kind. The reading loop comes to the end of the input.
        }
    }

    private async Task<MqttRefusal?> GuardAsync(Task loop)
    {
        try
        {
            await loop;
        }
        catch (Exception error) when (error is not MqttRefusal)
        {
            if (!IsDisconnection(error))
            {
                monitoring.Log.Defect(error);
            }
        }
        catch (MqttRefusal refusal)
        {
            return refusal;
        }

        return null;
    }

    private async Task ReadAsync()
    {
        using CancellationTokenSource silence = time.StartTimeout(terms.SilenceMax, reading.Token);
        try
        {
            for (ReadResult read = default; !read.IsCompleted;)
            {
                _reads++;
                read = await transport.Input.ReadAsync(silence.Token);
                _reads++;
                ReadOnlySequence<byte> buffer = read.Buffer;
                _unread = buffer.End;

                // Any byte is a sign of life, and the client is not silent while the gateway makes it wait.
                Expect(Timeout.InfiniteTimeSpan);
                while (!client.IsEnded && codec.TryRead(ref buffer) is { } packet)
                {
                    while (!client.Writer.HasRoom || (packet is MqttPublishPacket or MqttPubRelPacket && !publishes.HasRoom))
                    {
                        Expect(client.Writer.HasRoom ? Timeout.InfiniteTimeSpan : terms.SilenceMax);
                        await room.WaitAsync(silence.Token);
                        Expect(Timeout.InfiniteTimeSpan);
                    }

                    await (packet is MqttConnectPacket connect ? session.OnConnectAsync(connect, silence) : OnPacketAsync(packet));
                    _upload?.Dispose();
                    _upload = null;
                }

                long partial = buffer.Length;
                transport.Input.AdvanceTo(buffer.Start, buffer.End);
                _unread = null;
                if (partial > Limits.GuaranteedBytes && !read.IsCompleted)
                {
                    await (_upload ??= new(uploads)).OnReceivedAsync(partial, silence.Token);
                }

                Expect(_upload is not null && (terms.SilenceMax < TimeSpan.Zero || terms.SilenceMax > Transport.StallTimeout)
                    ? Transport.StallTimeout
                    : terms.SilenceMax);
            }
        }
        catch (OperationCanceledException) when (silence.IsCancellationRequested && !reading.IsCancellationRequested)
        {
            throw !client.IsAccepted ? new MqttRefusal(Reason.ServerUnavailable, "Connecting took too long.")
                : _upload is not null ? new MqttRefusal(Reason.KeepAliveTimeout, "The client stopped in the middle of a packet.")
                : new MqttRefusal(Reason.KeepAliveTimeout, "The client sent nothing for one and a half keep-alive periods.");
        }

        void Expect(TimeSpan silenceMax)
        {
            if (client.IsAccepted)
            {
                silence.CancelAfter(silenceMax);
            }
        }
    }

    private async ValueTask OnPacketAsync(MqttPacket packet)
    {
        switch (packet)
        {
            case MqttPublishPacket publish:
                await publishes.OnPublishAsync(publish);
                break;
            case MqttPubRelPacket release:
                publishes.OnRelease(release.PacketIdentifier);
                break;
            case MqttSubscribePacket subscribe:
                await session.OnSubscribeAsync(subscribe);
                break;
            case MqttUnsubscribePacket unsubscribe:
                await session.OnUnsubscribeAsync(unsubscribe);
                break;
            case MqttDisconnectPacket disconnect:
                await session.OnDisconnectAsync(disconnect);
                break;
            case MqttPacketWithIdentifier acknowledgement:
                broker.Acknowledge(client, acknowledgement);
                break;
            default:
                client.Writer.Send(MqttPingRespPacket.Instance);
                break;
        }
    }

    /// <summary>
    /// Discards what a refused client still sends. Closing at once would reset the connection before it reads the
    /// reason.
    /// </summary>
    private async Task LingerAsync(CancellationToken cancellationToken)
    {
        if (_unread is { } end)
        {
            transport.Input.AdvanceTo(end);
        }

        using CancellationTokenSource silence = time.StartTimeout(LingerSilence, cancellationToken);
        for (ReadResult read = default; !read.IsCompleted; transport.Input.AdvanceTo(read.Buffer.End))
        {
            silence.CancelAfter(LingerSilence);
            read = await transport.Input.ReadAsync(silence.Token);
        }
    }

    private void OnEnded(MqttRefusal? refusal)
    {
        if (refusal is not null)
        {
            SayGoodbye(refusal);
        }

        client.Writer.Complete();
        _ = reading.CancelAsync(); // The reading task must not go on under the state's lock.
    }

    /// <summary>Tells the client the reason, where its version of MQTT has a way.</summary>
    private void SayGoodbye(MqttRefusal refusal)
    {
        if (refusal.Reason is not (Reason.ShuttingDown or Reason.TakenOver))
        {
            monitoring.OnRefused(terms.Name, refusal.Message);
        }

        MqttConnectReturnCode? older = refusal.Reason switch
        {
            Reason.UnsupportedVersion => MqttConnectReturnCode.ConnectionRefusedUnacceptableProtocolVersion,
            Reason.InvalidClientId => MqttConnectReturnCode.ConnectionRefusedIdentifierRejected,
            Reason.BadPassword => MqttConnectReturnCode.ConnectionRefusedBadUsernameOrPassword,
            Reason.NotAuthorized or Reason.InvalidName or Reason.ImplementationSpecific =>
                MqttConnectReturnCode.ConnectionRefusedNotAuthorized,
            Reason.ServerUnavailable or Reason.QuotaExceeded => MqttConnectReturnCode.ConnectionRefusedServerUnavailable,
            _ => null,
        };
        if (client.IsAccepted && codec.IsV5)
        {
            client.Writer.Send(new MqttDisconnectPacket { ReasonCode = (MqttDisconnectReasonCode)refusal.Reason, ReasonString = refusal.Text });
        }
        else if (!client.IsAccepted && codec.HasVersion && (codec.IsV5 || older is not null))
        {
            MqttConnAckPacket answer = session.ConnAck();
            answer.ReasonCode = (MqttConnectReasonCode)(refusal.Reason is Reason.ShuttingDown or Reason.TakenOver ? Reason.ServerUnavailable : refusal.Reason);
            (answer.ReturnCode, answer.ReasonString) = (older ?? default, refusal.Text);
            client.Writer.Send(answer);
        }
    }
}
