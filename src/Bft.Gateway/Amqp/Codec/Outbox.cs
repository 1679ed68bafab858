namespace Bft.Gateway.Amqp;

/// <summary>The frames that wait to be sent on one connection. Thread-safe.</summary>
/// <param name="budget">Counts the bytes of all connections.</param>
internal sealed class Outbox(Outbox.Budget budget)
{
    /// <summary>A larger body is not copied, because one message may go to thousands of connections.</summary>
    private const int CopiedBytesMax = 8 * 1024;
    private const int ChunkBytes = 32 * 1024;

    /// <summary>Two such bodies fill an outbox.</summary>
    private const int LargeBodyBytes = 256 * 1024;

    [ThreadStatic]
    private static FieldWriter? _arguments;

    private readonly Lock _lock = new();
    private List<ReadOnlyMemory<byte>> _parts = []; // bound: HasRoom, and the reader's wait for it
    private FieldWriter? _chunk;
    private long _bytes;
    private long _takenBytes;
    private volatile int _largeBodies;
    private int _takenLargeBodies;
    private bool _isClosed;

    /// <summary>Is set when there is something to take.</summary>
    public Signal Filled { get; } = new();

    public int FrameBytesMax { get; set; } = Frame.BytesMax;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Whether a further message may be delivered.</summary>
    public bool HasRoom => !_isClosed && !IsEnding && Bytes < budget.Share;

    public bool IsSendingLargeBody => !_isClosed && !IsEnding && _largeBodies > 0;

    /// <summary>Whether the connection is about to close, and so gets only replies and confirms.</summary>
    public bool IsEnding { get; set; }

    public bool IsClosed => _isClosed;

    /// <summary>Begins a method, whose arguments the caller appends. The thread must send it before it begins another.</summary>
    public static FieldWriter Begin(Method method) => (_arguments ??= new FieldWriter()).Clear().U32((uint)method);

    public void Send(ushort channel, Method method) => Send(channel, Begin(method));

    public void Send(ushort channel, FieldWriter method) => Send(FrameType.Method, channel, method.Written);

    /// <summary>Closes a channel, or the connection with channel 0, because of an error in a method.</summary>
    public void SendClose(ushort channel, AmqpException error, Method cause) => Send(
        channel,
        Begin(channel == 0 ? Method.ConnectionClose : Method.ChannelClose)
            .U16((int)error.Code).ShortText(WireText.Shorten(error.ReplyText)).U32((uint)cause));

    /// <summary>Tells a client of another protocol or version which one is spoken here.</summary>
    public void SendProtocolHeader()
    {
        lock (_lock)
        {
            _parts.Add(Frame.ProtocolHeader.ToArray());
        }
    }

    public void SendHeartbeat() => Send(FrameType.Heartbeat, 0, default);

    public void Send(ushort channel, FieldWriter method, BasicProperties properties, ReadOnlyMemory<byte> body)
    {
        lock (_lock)
        {
            if (_isClosed)
            {
                return;
            }

            _largeBodies += body.Length >= LargeBodyBytes ? 1 : 0;
            Append(FrameType.Method, channel, method.Written);
            AppendHead(FrameType.Header, channel, 12 + properties.Bytes.Length)
                .U16(Frame.BasicClass).U16(0).U64((ulong)body.Length).Raw(properties.Bytes.Span).U8(Frame.End);
            for (int size; !body.IsEmpty; body = body[size..])
            {
                size = Math.Min(body.Length, FrameBytesMax - Frame.OverheadBytes);
                Append(FrameType.Body, channel, body[..size]);
            }
        }

        Filled.Set();
    }

    /// <summary>Returns all that waits. It still counts until <see cref="OnSent"/> is called.</summary>
    public List<ReadOnlyMemory<byte>> Take()
    {
        lock (_lock)
        {
            EndChunk();
            (List<ReadOnlyMemory<byte>> parts, _parts, _takenBytes) = (_parts, [], _bytes);
            _takenLargeBodies = _largeBodies;
            return parts;
        }
    }

    public void OnSent()
    {
        lock (_lock)
        {
            Count(-_takenBytes);
            _takenBytes = 0;
            _largeBodies -= _takenLargeBodies;
            _takenLargeBodies = 0;
        }
    }

    /// <summary>Takes no more frames. Those that wait can still be taken.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
        }

        Filled.Set();
    }

    private void Send(FrameType type, ushort channel, ReadOnlyMemory<byte> payload)
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                Append(type, channel, payload);
            }
        }

        Filled.Set();
    }

    private void Append(FrameType type, ushort channel, ReadOnlyMemory<byte> payload)
    {
        FieldWriter chunk = AppendHead(type, channel, payload.Length);
        if (type == FrameType.Body && payload.Length > CopiedBytesMax)
        {
            EndChunk();
            _parts.Add(payload);
            _chunk = new FieldWriter().U8(Frame.End);
        }
        else
        {
            chunk.Raw(payload.Span).U8(Frame.End);
        }
    }

    private FieldWriter AppendHead(FrameType type, ushort channel, int size)
    {
        if (_chunk?.Written.Length > ChunkBytes - 1024)
        {
            EndChunk();
            _chunk = new FieldWriter(ChunkBytes);
        }

        Count(size + Frame.OverheadBytes);
        return (_chunk ??= new FieldWriter(512)).U8((byte)type).U16(channel).U32(size);
    }

    private void EndChunk()
    {
        if (_chunk is not null)
        {
            _parts.Add(_chunk.Written);
            _chunk = null;
        }
    }

    private void Count(long bytes)
    {
        Volatile.Write(ref _bytes, _bytes + bytes);
        budget.Count(bytes);
    }

    /// <summary>
    /// A connection's share shrinks with the free memory, so that clients which do not read leave some to others.
    /// </summary>
    internal sealed class Budget(long bytesMax = Budget.UsualBytesMax)
    {
        public const int UsualBytesMax = 64 * 1024 * 1024;

        private const int ShareMax = 512 * 1024;

        private long _bytes;

        public long Share => Math.Clamp((bytesMax - Volatile.Read(ref _bytes)) / 16, Limits.GuaranteedBytes, ShareMax);

        public void Count(long bytes) => Interlocked.Add(ref _bytes, bytes);
    }
}
