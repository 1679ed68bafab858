using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>One MQTT connection over any transport: its life cycle, and the loop that reads its packets.</summary>
internal sealed partial class MqttConnection : IDisposable
{
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan InputPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan LingerSilence = TimeSpan.FromMilliseconds(500);

    private readonly Broker _broker;
    private readonly Hub _hub;
    private readonly Transport _transport;
    private readonly PipeReader _input;
    private readonly PacketCodec _codec;
    private readonly PacketWriter _writer;
    private readonly Attachment _client;
    private readonly Signal _room = new();
    private readonly CancellationTokenSource _reading = new();
    private readonly CancellationTokenSource _publishing;
    private PublishPipeline<Ack>? _pipeline;
    private UploadBudget.Upload? _upload;
    private volatile MqttRefusal? _leaving;
    private long _reads; // odd while the connection waits for input
    private TimeSpan _silenceMax = Transport.ConnectTimeout;
    private SequencePosition? _unread; // the end of the input that is being handled
    private string? _clientId;

    private MqttConnection(Broker broker, Transport transport)
    {
        (_broker, _hub, _transport, _input) = (broker, broker.Hub, transport, transport.Input);
        _codec = new PacketCodec(_hub.Limits.PacketBytes);
        _publishing = CancellationTokenSource.CreateLinkedTokenSource(_hub.Stopped);
        _writer = new PacketWriter(broker, _codec, transport.Output, _room.Set);
        _client = new Attachment(_writer, Leave, OnEnded);
        _hub.Monitoring.CountConnection(1);
    }

    private string Name => _clientId is null ? _transport.Address : $"'{_clientId}' at {_transport.Address}";

    public static async Task ServeAsync(Broker broker, Transport transport)
    {
        using MqttConnection connection = new(broker, transport);
        await connection.RunAsync();
    }

    public void Dispose()
    {
        _hub.Monitoring.CountConnection(-1);
        _upload?.Dispose();
        _reading.Dispose();
        _publishing.Dispose();
    }

    private static bool IsDisconnection(Exception error) =>
        error is IOException or OperationCanceledException or WebSocketException or ObjectDisposedException;

    private void End(MqttRefusal? refusal) => _broker.End(_client, refusal);

    /// <summary>
    /// The client's last messages and its DISCONNECT may still be arriving, so reading goes on until the input pauses.
    /// </summary>
    private void Leave(MqttRefusal reason)
    {
        if (!_client.IsAccepted)
        {
            End(reason);
        }
        else if (Interlocked.CompareExchange(ref _leaving, reason, null) is null)
        {
            _reading.CancelAfter(GoodbyeTimeout);
            _ = LeaveAsync(reason);
        }
    }

    private async Task LeaveAsync(MqttRefusal reason)
    {
        long reads;
        do
        {
            reads = _reads;
            await Task.Delay(InputPause, CancellationToken.None);
        }
        while (!_client.IsEnded && (reads != _reads || reads % 2 == 0 || _transport.HasInput?.Invoke() == true));

        (_client.IsEnded ? null : _transport.StopInput ?? (() => End(reason)))?.Invoke();
    }

    private async Task RunAsync()
    {
        using CancellationTokenSource writing = new();
        Task written = WriteAsync(writing.Token);
        MqttRefusal? refusal;
        await using (_hub.Stopping.Register(() => Leave(new MqttRefusal(Reason.ShuttingDown, "The gateway is stopping."))))
        {
            refusal = await GuardAsync(ReadAsync());
        }

        _upload?.Dispose();
        bool owesAcks = refusal is { Reason: not Reason.KeepAliveTimeout } && _pipeline?.IsIdle == false;
        if (owesAcks)
        {
            _reading.CancelAfter(GoodbyeTimeout);
        }

        if (owesAcks || _leaving is { Reason: Reason.ShuttingDown })
        {
            // A client that gets its acknowledgements has nothing to repeat on its next connection.
            await WhenPublishedAsync(_reading.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        End(refusal ?? _leaving);
        writing.CancelAfter(GoodbyeTimeout);
        Task drained = DrainAsync();
        bool hasLastWords = owesAcks || (_codec.IsV5 && refusal is not null);
        await Task.WhenAll(written, hasLastWords ? GuardAsync(LingerAsync(writing.Token)) : Task.CompletedTask);
        _transport.Close?.Invoke();
        await drained;
    }

    /// <summary>Waits until the last messages have reached their subscribers, so that a will in any topic comes after them.</summary>
    private async Task DrainAsync()
    {
        try
        {
            if (_pipeline is not null)
            {
                _publishing.CancelAfter(Transport.StallTimeout);
                _pipeline.Complete();
                await _pipeline.Completion;
                _publishing.CancelAfter(SettleTimeout);
                await _hub.Topics.WhenCurrentAsync([.. _pipeline.Topics], _publishing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            _client.Drained.SetResult();
        }
    }

    /// <summary>A write that fails does not end the connection, because what the client has sent can still be read.</summary>
    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _writer.RunAsync(_client, cancellationToken);
        }
        catch (MqttRefusal refusal)
        {
            _hub.Monitoring.OnRefused(Name, refusal.Message);
            End(null);
        }
        catch (Exception error) when (!IsDisconnection(error) && error is not NotSupportedException)
        {
            _hub.Monitoring.Log.Defect(error);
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
                _hub.Monitoring.Log.Defect(error);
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
        using CancellationTokenSource silence = CancellationTokenSource.CreateLinkedTokenSource(_reading.Token);
        silence.CancelAfter(_silenceMax);
        try
        {
            for (ReadResult read = default; !read.IsCompleted;)
            {
                _reads++;
                read = await _input.ReadAsync(silence.Token);
                _reads++;
                ReadOnlySequence<byte> buffer = read.Buffer;
                _unread = buffer.End;

                // Any byte is a sign of life, and the client is not silent while the gateway makes it wait.
                Expect(Timeout.InfiniteTimeSpan);
                while (!_client.IsEnded && _codec.TryRead(ref buffer) is { } packet)
                {
                    while (!_writer.HasRoom || (packet is MqttPublishPacket or MqttPubRelPacket && _pipeline?.HasRoom == false))
                    {
                        Expect(_writer.HasRoom ? Timeout.InfiniteTimeSpan : _silenceMax);
                        await _room.WaitAsync(silence.Token);
                        Expect(Timeout.InfiniteTimeSpan);
                    }

                    await (packet is MqttConnectPacket connect ? OnConnectAsync(connect, silence) : OnPacketAsync(packet));
                    _upload?.Dispose();
                    _upload = null;
                }

                long partial = buffer.Length;
                _input.AdvanceTo(buffer.Start, buffer.End);
                _unread = null;
                if (partial > Limits.GuaranteedBytes && !read.IsCompleted)
                {
                    await (_upload ??= new(_hub.Uploads)).OnReceivedAsync(partial, silence.Token);
                }

                Expect(_upload is not null && (_silenceMax < TimeSpan.Zero || _silenceMax > Transport.StallTimeout)
                    ? Transport.StallTimeout
                    : _silenceMax);
            }
        }
        catch (OperationCanceledException) when (silence.IsCancellationRequested && !_reading.IsCancellationRequested)
        {
            throw !_client.IsAccepted ? new MqttRefusal(Reason.ServerUnavailable, "Connecting took too long.")
                : _upload is not null ? new MqttRefusal(Reason.KeepAliveTimeout, "The client stopped in the middle of a packet.")
                : new MqttRefusal(Reason.KeepAliveTimeout, "The client sent nothing for one and a half keep-alive periods.");
        }

        void Expect(TimeSpan time)
        {
            if (_client.IsAccepted)
            {
                silence.CancelAfter(time);
            }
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
            _input.AdvanceTo(end);
        }

        using CancellationTokenSource silence = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        for (ReadResult read = default; !read.IsCompleted; _input.AdvanceTo(read.Buffer.End))
        {
            silence.CancelAfter(LingerSilence);
            read = await _input.ReadAsync(silence.Token);
        }
    }

    private void OnEnded(MqttRefusal? refusal)
    {
        if (refusal is not null)
        {
            SayGoodbye(refusal);
        }

        _writer.Complete();
        _ = _reading.CancelAsync(); // The reading task must not go on under the state's lock.
    }

    /// <summary>Tells the client the reason, where its version of MQTT has a way.</summary>
    private void SayGoodbye(MqttRefusal refusal)
    {
        if (refusal.Reason is not (Reason.ShuttingDown or Reason.TakenOver))
        {
            _hub.Monitoring.OnRefused(Name, refusal.Message);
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
        if (_client.IsAccepted && _codec.IsV5)
        {
            _writer.Send(new MqttDisconnectPacket { ReasonCode = (MqttDisconnectReasonCode)refusal.Reason, ReasonString = TextOf(refusal) });
        }
        else if (!_client.IsAccepted && _codec.HasVersion && (_codec.IsV5 || older is not null))
        {
            MqttConnAckPacket answer = ConnAck();
            answer.ReasonCode = (MqttConnectReasonCode)(refusal.Reason is Reason.ShuttingDown or Reason.TakenOver ? Reason.ServerUnavailable : refusal.Reason);
            (answer.ReturnCode, answer.ReasonString) = (older ?? default, TextOf(refusal));
            _writer.Send(answer);
        }
    }

    private static string TextOf(MqttRefusal refusal) =>
        Protocol.Model.PlainText.Escape(refusal.Message[..Math.Min(refusal.Message.Length, 400)]);
}
