using System.Buffers;

namespace Bft.Gateway.Amqp;

/// <summary>One AMQP connection: its life cycle, and the loops that read and write its frames.</summary>
internal sealed class AmqpConnection(
    Transport transport, FrameInput input, Outbox outbox, Handshake handshake, CancellationTokenSource reading,
    Func<HostFeed, string, Action<AmqpException>, AmqpClient> open, Outbox.Budget outboxes, MessageMapping mapping, IFencing fencing,
    Monitoring monitoring, TimeProvider time) : IDisposable
{
    private const int FlushBytes = 64 * 1024;

    /// <summary>RabbitMQ ends a connection after two to three silent periods.</summary>
    private const double SilentHeartbeatsMax = 2.5;
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan NotReadingWarning = TimeSpan.FromSeconds(3);

    private readonly CancellationTokenSource _writing = time.StartTimeout(Timeout.InfiniteTimeSpan);
    private readonly Signal _sent = new();
    private ITimer? _heartbeats;
    private volatile AmqpClient? _client;
    private volatile AmqpException? _reason; // for which another thread has ended the connection
    private volatile bool _hasSent;

    private string Name => handshake.Login.Length == 0
        ? transport.Address
        : $"'{WireText.ToUnicode(handshake.Login)}' at {transport.Address}";

    /// <param name="stopping">Asks the client to leave.</param>
    public async Task RunAsync(CancellationToken stopping)
    {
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

    public void Dispose()
    {
        _heartbeats?.Dispose();
        _writing.Dispose();
    }

    private static bool IsDisconnection(Exception error) =>
        error is IOException or OperationCanceledException or ObjectDisposedException;

    private void End(AmqpException reason)
    {
        (_reason, outbox.IsEnding) = (_reason ?? reason, true);
        _ = reading.CancelAsync(); // The reading task must not go on under the state's lock.
    }

    private async Task ServeAsync(CancellationToken stopping)
    {
        Task written = WriteAsync();
        AmqpException? error;
        await using (stopping.Register(() => End(new(ReplyCode.ConnectionForced, "the gateway is stopping"))))
        {
            error = await GuardAsync(ReadAsync());
        }

        outbox.IsEnding = true;
        if (error is not null && _client is not null)
        {
            // A client that gets its confirms has nothing to repeat on its next connection.
            await _client.Tracker.TrySettleAsync();
        }

        _client?.Close();
        if (error is not null)
        {
            if (!stopping.IsCancellationRequested)
            {
                monitoring.OnRefused(Name, WireText.ToUnicode(error.ReplyText));
            }

            outbox.SendClose(0, error, error == _reason ? Method.None : _client?.Current ?? handshake.Current);
        }

        outbox.Close();
        _writing.CancelAfter(GoodbyeTimeout);
        await Task.WhenAll(written, GuardAsync(input.LingerAsync(_writing.Token)));
        transport.Close?.Invoke();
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
            monitoring.Log.Defect(error);
            return new AmqpException(ReplyCode.InternalError, "see the gateway's log");
        }
    }

    private async Task ReadAsync()
    {
        reading.CancelAfter(Transport.ConnectTimeout);
        if (!await input.ReadProtocolHeaderAsync())
        {
            monitoring.OnRefused(Name, "It does not speak AMQP 0-9-1. Check its port, and whether it expects TLS.");
            outbox.SendProtocolHeader();
            return;
        }

        await handshake.LogInAsync(reading.Token);
        await handshake.TuneAsync();
        if (handshake.Heartbeat > TimeSpan.Zero)
        {
            _heartbeats = time.CreateTimer(_ => SendHeartbeat(), null, handshake.Heartbeat / 4, handshake.Heartbeat / 4);
            input.SilenceMax = handshake.Heartbeat * SilentHeartbeatsMax;
        }

        HostFeed feed = await handshake.OpenAsync(reading.Token);
        reading.CancelAfter(Timeout.InfiniteTimeSpan);
        AmqpClient client = _client = open(feed, Name, End);
        client.Open();
        while (await client.OnFrameAsync(await input.ReadAsync()))
        {
            reading.Token.ThrowIfCancellationRequested();
            await (IsBackedUp() ? WaitForOutboxAsync() : Task.CompletedTask);
        }
    }

    /// <summary>Deliveries stop well below this, so only a client that asks and does not read is held up.</summary>
    private bool IsBackedUp() => outbox.Bytes > (2 * outboxes.Share) + mapping.BodyBytesMax + Frame.BytesMax;

    private async Task WaitForOutboxAsync()
    {
        try
        {
            await using ITimer warning = time.CreateTimer(
                _ => monitoring.OnBlocked(Name, "it does not read its returned messages and replies"),
                null, NotReadingWarning, Timeout.InfiniteTimeSpan);
            while (IsBackedUp())
            {
                await _sent.WaitAsync(reading.Token).AsTask().WaitAsync(input.SilenceMax, time, reading.Token);
            }
        }
        catch (TimeoutException)
        {
            throw new AmqpException(ReplyCode.ConnectionForced, "the client does not read");
        }
    }

    private void SendHeartbeat()
    {
        if (!_hasSent && outbox.Bytes == 0)
        {
            outbox.SendHeartbeat();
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
                await outbox.Filled.WaitAsync(_writing.Token);
                isLast = outbox.IsClosed;
                List<ReadOnlyMemory<byte>> parts = outbox.Take();
                if (fencing.IsStandby && !await fencing.IsStillActiveAsync(_writing.Token))
                {
                    // G4: the next run may have delivered these messages already, and would not know of a repeat.
                    Outbox goodbye = new(new());
                    goodbye.SendClose(0, new(ReplyCode.ConnectionForced, "the gateway is no longer the active one"), Method.None);
                    parts = goodbye.Take();
                    isLast = true;
                }

                await SendAsync(parts);
                outbox.OnSent();
                _client?.OnSent();
            }
        }
        catch (Exception error) when (IsDisconnection(error))
        {
            // There is no reason to wait for a blocked client that has no message left to give.
            bool isSpent = _client is { Tracker.IsBlocked: true, Current: not Method.BasicPublish }
                && !input.HasUnread && transport.HasInput?.Invoke() != true;
            reading.CancelAfter(isSpent ? TimeSpan.Zero : Transport.StallTimeout);
        }
        finally
        {
            outbox.Close();
            outbox.Take();
            outbox.OnSent();
            _sent.Set();
        }
    }

    private async Task SendAsync(List<ReadOnlyMemory<byte>> parts)
    {
        for (int next = 0; next < parts.Count;)
        {
            for (int bytes = 0; next < parts.Count && bytes < FlushBytes; bytes += parts[next++].Length)
            {
                transport.Output.Write(parts[next].Span);
            }

            await transport.Output.FlushAsync(_writing.Token);
            _hasSent = true;
            _sent.Set();
        }
    }
}
