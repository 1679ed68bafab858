using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>One MQTT connection over any transport: its life cycle, and the loop that reads its packets.</summary>
internal sealed partial class MqttConnection : IDisposable
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LingerSilence = TimeSpan.FromMilliseconds(500);

    /// <summary>How long the messages of a client that has gone may wait for the publisher to take them.</summary>
    private static readonly TimeSpan SubmitTimeout = TimeSpan.FromSeconds(30);

    private readonly Broker _broker;
    private readonly Hub _hub;
    private readonly PipeReader _input;
    private readonly string _address;
    private readonly PacketCodec _codec = new();
    private readonly PacketWriter _writer;
    private readonly PublishPipeline<Ack> _pipeline;
    private readonly Attachment _client;
    private readonly Signal _room = new();
    private readonly CancellationTokenSource _reading = new();
    private readonly CancellationTokenSource _publishing;
    private TimeSpan _silenceMax = ConnectTimeout;
    private SequencePosition? _unread; // the end of the input that is being handled
    private string? _clientId;

    private MqttConnection(Broker broker, PipeReader input, PipeWriter output, string address)
    {
        (_broker, _hub, _input, _address) = (broker, broker.Hub, input, address);
        _publishing = CancellationTokenSource.CreateLinkedTokenSource(_hub.Stopping);
        _writer = new PacketWriter(broker, _codec, output, _room.Set);
        _client = new Attachment(_writer, OnEnded);
        _pipeline = new(_hub, OnPublished, error => End(new MqttRefusal(Reason.UnspecifiedError, error.Message)), _publishing.Token);
        _hub.Monitoring.CountConnection(1);
    }

    public static async Task ServeAsync(Broker broker, PipeReader input, PipeWriter output, string address)
    {
        using MqttConnection connection = new(broker, input, output, address);
        await connection.RunAsync();
    }

    public void Dispose()
    {
        _hub.Monitoring.CountConnection(-1);
        _reading.Dispose();
        _publishing.Dispose();
    }

    private static bool IsDisconnection(Exception error) => error is IOException or OperationCanceledException or WebSocketException or ObjectDisposedException;

    private void End(MqttRefusal? refusal) => _broker.End(_client, refusal);

    private async Task RunAsync()
    {
        using CancellationTokenSource writing = new();
        Task written = GuardAsync(_writer.RunAsync(_client, writing.Token));
        Task reading = ReadAsync();
        await using (_hub.Stopping.Register(() => End(new MqttRefusal(Reason.ShuttingDown, "The gateway is stopping."))))
        {
            await GuardAsync(reading);
        }

        writing.CancelAfter(GoodbyeTimeout);
        _publishing.CancelAfter(SubmitTimeout);
        _pipeline.Complete();
        Task lingering = _codec.IsV5 && reading.Exception?.InnerException is MqttRefusal ? GuardAsync(LingerAsync(writing.Token)) : Task.CompletedTask;
        await Task.WhenAll(written, lingering, _pipeline.Submitted);
        await _publishing.CancelAsync();
        await _pipeline.Completion;
    }

    private async Task GuardAsync(Task loop)
    {
        try
        {
            await loop;
        }
        catch (MqttRefusal refusal)
        {
            End(refusal);
        }
        catch (Exception error)
        {
            if (!IsDisconnection(error))
            {
                _hub.Monitoring.Log.Defect(error);
            }
        }

        End(null);
    }

    private async Task ReadAsync()
    {
        using CancellationTokenSource silence = CancellationTokenSource.CreateLinkedTokenSource(_reading.Token);
        silence.CancelAfter(_silenceMax);
        try
        {
            for (ReadResult read = default; !read.IsCompleted;)
            {
                read = await _input.ReadAsync(silence.Token);
                ReadOnlySequence<byte> buffer = read.Buffer;
                _unread = buffer.End;
                bool hasPacket = false;
                while (!_client.IsEnded && _codec.TryRead(ref buffer) is { } packet)
                {
                    // The client is not silent while the gateway makes it wait.
                    if (_client.IsAccepted && !hasPacket)
                    {
                        silence.CancelAfter(Timeout.InfiniteTimeSpan);
                    }

                    hasPacket = true;
                    while (!_writer.HasRoom || (packet is MqttPublishPacket && !_pipeline.HasRoom))
                    {
                        await _room.WaitAsync(_reading.Token);
                    }

                    await (packet is MqttConnectPacket connect ? OnConnectAsync(connect, silence.Token) : OnPacketAsync(packet));
                }

                _input.AdvanceTo(buffer.Start, buffer.End);
                _unread = null;
                if (hasPacket)
                {
                    silence.CancelAfter(_silenceMax);
                }
            }
        }
        catch (OperationCanceledException) when (silence.IsCancellationRequested && !_client.IsEnded)
        {
            throw _client.IsAccepted
                ? new MqttRefusal(Reason.KeepAliveTimeout, "The client sent nothing for one and a half keep-alive periods.")
                : new MqttRefusal(Reason.ServerUnavailable, "Connecting took longer than 10 s.");
        }
    }

    /// <summary>Discards what a refused client still sends. Closing at once would reset the connection before it reads the reason.</summary>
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
        _ = _reading.CancelAsync(); // The reading task must not go on under the broker's lock.
    }

    /// <summary>Tells the client the reason, where its version of MQTT has a way.</summary>
    private void SayGoodbye(MqttRefusal refusal)
    {
        if (refusal.Reason is not (Reason.ShuttingDown or Reason.TakenOver))
        {
            _hub.Monitoring.OnRefused(_clientId is null ? _address : $"'{_clientId}' at {_address}", refusal.Message);
        }

        MqttConnectReturnCode? older = refusal.Reason switch
        {
            Reason.UnsupportedVersion => MqttConnectReturnCode.ConnectionRefusedUnacceptableProtocolVersion,
            Reason.InvalidClientId => MqttConnectReturnCode.ConnectionRefusedIdentifierRejected,
            Reason.BadPassword => MqttConnectReturnCode.ConnectionRefusedBadUsernameOrPassword,
            Reason.NotAuthorized or Reason.InvalidName => MqttConnectReturnCode.ConnectionRefusedNotAuthorized,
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

    private static string TextOf(MqttRefusal refusal) => Protocol.Model.PlainText.Escape(refusal.Message[..Math.Min(refusal.Message.Length, 400)]);
}
