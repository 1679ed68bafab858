using System.Net.Sockets;

namespace Bft.Node;

/// <summary>Cancels one call to the store when its connection has stopped moving bytes.</summary>
/// <remarks>
/// It asks the kernel, because the send buffer takes megabytes at once, and a slow line then needs minutes for them.
/// </remarks>
internal sealed class StallTimeout : IDisposable
{
    /// <summary>A store that trickles less than this within the timeout counts as stalled.</summary>
    private const int ProgressBytesMin = 4096;

    private static readonly AsyncLocal<StallTimeout?> Running = new();

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _source;
    private readonly ITimer _timer;
    private readonly int _seconds;
    private Socket? _socket;
    private long _socketBytes;
    private long _moved;
    private long _readBytesLeft;
    private int _idleSeconds;
    private bool _isOver;

    /// <summary>Becomes <see cref="Current"/> for the rest of the calling method.</summary>
    /// <param name="seconds">How long the call may make no progress.</param>
    /// <param name="readBytesMax">How much the store may send, so that an endless answer ends too.</param>
    /// <param name="time">The clock.</param>
    /// <param name="stopping">Also cancels <see cref="Token"/>.</param>
    public StallTimeout(int seconds, long readBytesMax, TimeProvider time, CancellationToken stopping)
    {
        (_seconds, _readBytesLeft) = (seconds, readBytesMax);
        _source = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        Token = _source.Token;
        Token.Register(CloseConnection);
        _timer = time.CreateTimer(_ => OnSecond(), null, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
        Running.Value = this;
    }

    /// <summary>The timeout of the call that this code runs for. The SDK offers no other way to a call's connection.</summary>
    public static StallTimeout? Current => Running.Value;

    public CancellationToken Token { get; }

    /// <summary>Why the call was given up, or null if it was not.</summary>
    public string? Reason { get; private set; }

    /// <summary>Watches the connection on which the call sends its request. A retry may use another.</summary>
    public void Watch(Socket socket)
    {
        lock (_lock)
        {
            if (_socket != socket)
            {
                (_socket, _socketBytes) = (socket, BytesMovedBy(socket) ?? 0);
            }
        }
    }

    public void OnRead(int count)
    {
        lock (_lock)
        {
            _moved += count;
            if ((_readBytesLeft -= count) < 0)
            {
                GiveUp("its answer is too long");
            }
        }
    }

    /// <summary>Counts as progress where the kernel has no counters, as in some sandboxes.</summary>
    public void OnWritten(int count)
    {
        lock (_lock)
        {
            _moved += count;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isOver = true;
            _timer.Dispose();
            _source.Dispose();
        }
    }

    /// <summary>Returns the bytes that the other end has acknowledged or sent, from Linux's struct tcp_info.</summary>
    private static long? BytesMovedBy(Socket socket)
    {
        const int TcpInfo = 11, BytesAckedAt = 120, BytesReceivedAt = 128;
        Span<byte> info = stackalloc byte[BytesReceivedAt + sizeof(long)];
        try
        {
            return socket.GetRawSocketOption((int)ProtocolType.Tcp, TcpInfo, info) == info.Length
                ? BitConverter.ToInt64(info[BytesAckedAt..]) + BitConverter.ToInt64(info[BytesReceivedAt..])
                : null;
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>The SDK reads listings and error messages without the token, and would wait for them for ever.</summary>
    private void CloseConnection() => Volatile.Read(ref _socket)?.Dispose();

    private void OnSecond()
    {
        lock (_lock)
        {
            if (_socket is not null && BytesMovedBy(_socket) is { } bytes)
            {
                _moved += bytes - _socketBytes;
                _socketBytes = bytes;
            }

            if (_moved >= ProgressBytesMin)
            {
                (_moved, _idleSeconds) = (0, 0);
            }
            else if (++_idleSeconds >= _seconds)
            {
                GiveUp($"it did not answer within {_seconds} s");
            }
        }
    }

    private void GiveUp(string reason)
    {
        if (!_isOver)
        {
            (_isOver, Reason) = (true, reason);

            // The callbacks run on another thread, outside the lock.
            _ = _source.CancelAsync();
        }
    }
}
