using System.Buffers;

namespace Bft.Gateway.Amqp;

/// <summary>One AMQP connection: its life cycle, and the loops that read and write its frames.</summary>
internal sealed class AmqpConnection : IDisposable
{
    private const int FlushBytes = 64 * 1024;

    /// <summary>RabbitMQ ends a connection after two to three silent periods.</summary>
    private const double SilentHeartbeatsMax = 2.5;
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan NotReadingWarning = TimeSpan.FromSeconds(3);

    private readonly AmqpBroker _broker;
    private readonly Hub _hub;
    private readonly Transport _transport;
    private readonly CancellationTokenSource _reading = new();
    private readonly CancellationTokenSource _writing = new();
    private readonly FrameInput _input;
    private readonly Outbox _outbox;
    private readonly Handshake _handshake;
    private readonly Signal _sent = new();
    private readonly Timer _heartbeats;
    private volatile AmqpClient? _client;
    private volatile AmqpException? _reason; // for which another thread has ended the connection
    private volatile bool _hasSent;

    private AmqpConnection(AmqpBroker broker, Transport transport)
    {
        (_broker, _hub, _transport, _outbox) = (broker, broker.Hub, transport, new Outbox(broker.Outboxes));
        _input = new FrameInput(transport.Input, _hub.Uploads, _reading.Token);
        _handshake = new Handshake(broker, _input, _outbox);
        _heartbeats = new Timer(_ => SendHeartbeat());
        _hub.Monitoring.CountConnection(1);
    }

    private string Name => _handshake.Login.Length == 0
        ? _transport.Address
        : $"'{WireText.ToUnicode(_handshake.Login)}' at {_transport.Address}";

    public static async Task ServeAsync(AmqpBroker broker, Transport transport)
    {
        using AmqpConnection connection = new(broker, transport);
        await connection.RunAsync();
    }

    public void Dispose()
    {
        _hub.Monitoring.CountConnection(-1);
        _heartbeats.Dispose();
        _input.Dispose();
        _reading.Dispose();
        _writing.Dispose();
    }

    private static bool IsDisconnection(Exception error) =>
        error is IOException or OperationCanceledException or ObjectDisposedException;

    private void End(AmqpException reason)
    {
        (_reason, _outbox.IsEnding) = (_reason ?? reason, true);
        _ = _reading.CancelAsync(); // The reading task must not go on under the state's lock.
    }

    private async Task RunAsync()
    {
        Task written = WriteAsync();
        AmqpException? error;
        await using (_hub.Stopping.Register(() => End(new(ReplyCode.ConnectionForced, "the gateway is stopping"))))
        {
            error = await GuardAsync(ReadAsync());
        }

        _outbox.IsEnding = true;
        if (error is not null && _client is not null)
        {
            // A client that gets its confirms has nothing to repeat on its next connection.
            await _client.Tracker.TrySettleAsync();
        }

        _client?.Close();
        if (error is not null)
        {
            if (!_hub.Stopping.IsCancellationRequested)
            {
                _hub.Monitoring.OnRefused(Name, WireText.ToUnicode(error.ReplyText));
            }

            _outbox.SendClose(0, error, error == _reason ? Method.None : _client?.Current ?? _handshake.Current);
        }

        _outbox.Close();
        _writing.CancelAfter(GoodbyeTimeout);
        await Task.WhenAll(written, GuardAsync(_input.LingerAsync(_writing.Token)));
        _transport.Close?.Invoke();
        await (_client?.Tracker.DrainAsync() ?? Task.CompletedTask);
    }

    /// <summary>Returns the error that the client is to be told, if there is one.</summary>
    private async Task<AmqpException?> GuardAsync(Task loop)
    {
        try
        {
            await loop;
            return null;
        }
        catch (AmqpException error)
        {
            return error;
        }
        catch (Exception error) when (IsDisconnection(error))
        {
            return _reason;
        }
        catch (Exception error)
        {
            _hub.Monitoring.Log.Defect(error);
            return new AmqpException(ReplyCode.InternalError, "see the gateway's log");
        }
    }

    private async Task ReadAsync()
    {
        _reading.CancelAfter(Transport.ConnectTimeout);
        if (!await _input.ReadProtocolHeaderAsync())
        {
            _hub.Monitoring.OnRefused(Name, "It does not speak AMQP 0-9-1. Check its port, and whether it expects TLS.");
            _outbox.SendProtocolHeader();
            return;
        }

        await _handshake.LogInAsync(_reading.Token);
        await _handshake.TuneAsync();
        if (_handshake.Heartbeat > TimeSpan.Zero)
        {
            _heartbeats.Change(_handshake.Heartbeat / 4, _handshake.Heartbeat / 4);
            _input.SilenceMax = _handshake.Heartbeat * SilentHeartbeatsMax;
        }

        HostFeed feed = await _handshake.OpenAsync(_reading.Token);
        _reading.CancelAfter(Timeout.InfiniteTimeSpan);
        AmqpClient client = _client =
            new AmqpClient(_broker, feed, _handshake, _input, _outbox, _reading.Token) { Name = Name, End = End };
        client.Open();
        while (await client.OnFrameAsync(await _input.ReadAsync()))
        {
            _reading.Token.ThrowIfCancellationRequested();
            await (IsBackedUp() ? WaitForOutboxAsync() : Task.CompletedTask);
        }
    }

    /// <summary>Deliveries stop well below this, so only a client that asks and does not read is held up.</summary>
    private bool IsBackedUp() => _outbox.Bytes > (2 * _broker.Outboxes.Share) + _broker.Mapping.BodyBytesMax + Frame.BytesMax;

    private async Task WaitForOutboxAsync()
    {
        try
        {
            await using Timer warning = new(
                _ => _hub.Monitoring.OnBlocked(Name, "it does not read its returned messages and replies"),
                null, NotReadingWarning, Timeout.InfiniteTimeSpan);
            while (IsBackedUp())
            {
                await _sent.WaitAsync(_reading.Token).AsTask().WaitAsync(_input.SilenceMax, _reading.Token);
            }
        }
        catch (TimeoutException)
        {
            throw new AmqpException(ReplyCode.ConnectionForced, "the client does not read");
        }
    }

    private void SendHeartbeat()
    {
        if (!_hasSent && _outbox.Bytes == 0)
        {
            _outbox.SendHeartbeat();
        }

        _hasSent = false;
    }

    /// <summary>
    /// A write that fails does not end the connection at once, because what the client has sent can still be read.
    /// </summary>
    private async Task WriteAsync()
    {
        try
        {
            for (bool isLast = false; !isLast;)
            {
                await _outbox.Filled.WaitAsync(_writing.Token);
                isLast = _outbox.IsClosed;
                List<ReadOnlyMemory<byte>> parts = _outbox.Take();
                if (!await _hub.IsStillActiveAsync(_writing.Token))
                {
                    // G4: the next run may have delivered these messages already, and would not know of a repeat.
                    Outbox goodbye = new(new());
                    goodbye.SendClose(0, new(ReplyCode.ConnectionForced, "the gateway is no longer the active one"), Method.None);
                    parts = goodbye.Take();
                    isLast = true;
                }

                await SendAsync(parts);
                _outbox.OnSent();
                _client?.OnSent();
            }
        }
        catch (Exception error) when (IsDisconnection(error))
        {
            // There is no reason to wait for a blocked client that has no message left to give.
            bool isSpent = _client is { Tracker.IsBlocked: true, Current: not Method.BasicPublish }
                && !_input.HasUnread && _transport.HasInput?.Invoke() != true;
            _reading.CancelAfter(isSpent ? TimeSpan.Zero : Transport.StallTimeout);
        }
        finally
        {
            _outbox.Close();
            _outbox.Take();
            _outbox.OnSent();
            _sent.Set();
        }
    }

    private async Task SendAsync(List<ReadOnlyMemory<byte>> parts)
    {
        for (int next = 0; next < parts.Count;)
        {
            for (int bytes = 0; next < parts.Count && bytes < FlushBytes; bytes += parts[next++].Length)
            {
                _transport.Output.Write(parts[next].Span);
            }

            await _transport.Output.FlushAsync(_writing.Token);
            _hasSent = true;
            _sent.Set();
        }
    }
}
