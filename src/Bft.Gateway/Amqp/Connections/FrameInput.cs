using System.Buffers;
using System.IO.Pipelines;

namespace Bft.Gateway.Amqp;

/// <summary>Reads a connection's frames, and ends it when the client is silent for too long.</summary>
/// <remarks>
/// Only the time in which it waits for input counts, because a client is not silent while the gateway makes it wait.
/// </remarks>
internal sealed class FrameInput(PipeReader input, UploadBudget uploads, TimeProvider time, CancellationToken cancellationToken)
    : IDisposable
{
    /// <summary>A client that has not logged in can make the gateway hold only this much.</summary>
    private const int LoginFrameBytesMax = Limits.GuaranteedBytes;

    private readonly CancellationTokenSource _silence = time.StartTimeout(Timeout.InfiniteTimeSpan, cancellationToken);
    private ReadOnlySequence<byte> _buffer;
    private bool _isReading;
    private bool _isCompleted;
    private volatile bool _hasUnread;
    private UploadBudget.Upload? _upload;

    public int FrameBytesMax { get; set; } = LoginFrameBytesMax;

    public TimeSpan SilenceMax { get; set; } = Timeout.InfiniteTimeSpan;

    /// <summary>The bytes of the messages that have partly arrived, on all channels.</summary>
    public long PartialBytes { get; set; }

    /// <summary>Whether more input had come with the last frame. Any thread may ask.</summary>
    public bool HasUnread => _hasUnread;

    /// <summary>Tells whether the client begins with the header of AMQP 0-9-1.</summary>
    public async ValueTask<bool> ReadProtocolHeaderAsync()
    {
        int length = Frame.ProtocolHeader.Length;
        while (_buffer.Length < length)
        {
            await FillAsync();
        }

        byte[] header = _buffer.Slice(0, length).ToArray();
        _buffer = _buffer.Slice(length);
        return Frame.ProtocolHeader.SequenceEqual(header);
    }

    /// <exception cref="EndOfStreamException">The client has gone.</exception>
    /// <exception cref="AmqpException">The frame is invalid, or the client is silent.</exception>
    public ValueTask<Frame> ReadAsync() => TryRead() is { } frame ? new(frame) : WaitAsync();

    /// <summary>Drops input until the client has answered a close, or has closed its socket.</summary>
    /// <remarks>
    /// Closing first would reset what the client has not read yet, and some clients take it for an error. The input may be
    /// no frames any more, so this only looks at the last bytes.
    /// </remarks>
    public async Task LingerAsync(CancellationToken limit)
    {
        byte[] closeOk =
            new FieldWriter().U8((int)FrameType.Method).U16(0).U32(4).U32((uint)Method.ConnectionCloseOk).U8(Frame.End)
            .Written.ToArray();
        while (!_isCompleted
            && !(_buffer.Length >= closeOk.Length
                && closeOk.AsSpan().SequenceEqual(_buffer.Slice(_buffer.Length - closeOk.Length).ToArray())))
        {
            _buffer = _buffer.Slice(_buffer.End);
            await ReadMoreAsync(limit);
        }
    }

    public void Dispose()
    {
        _silence.Dispose();
        _upload?.Dispose();
        input.Complete();
    }

    private Frame? TryRead()
    {
        Frame? frame = Frame.TryRead(ref _buffer, FrameBytesMax);
        _hasUnread = !_buffer.IsEmpty;
        return frame;
    }

    private async ValueTask<Frame> WaitAsync()
    {
        Frame? frame;
        do
        {
            await FillAsync();
        }
        while ((frame = TryRead()) is null);

        return frame.Value;
    }

    private async ValueTask FillAsync()
    {
        long partial = _isCompleted ? throw new EndOfStreamException() : _buffer.Length + PartialBytes;
        if (partial > Limits.GuaranteedBytes)
        {
            await (_upload ??= new(uploads)).OnReceivedAsync(partial, cancellationToken);
        }
        else
        {
            Interlocked.Exchange(ref _upload, null)?.Dispose();
        }

        bool isUpload = _upload is not null && (SilenceMax < TimeSpan.Zero || SilenceMax > Transport.StallTimeout);
        try
        {
            _silence.CancelAfter(isUpload ? Transport.StallTimeout : SilenceMax);
            await ReadMoreAsync(_silence.Token);
            _silence.CancelAfter(Timeout.InfiniteTimeSpan);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new AmqpException(
                ReplyCode.ConnectionForced,
                isUpload ? "the client stopped in the middle of a message" : "missed heartbeats from the client");
        }
    }

    private async ValueTask ReadMoreAsync(CancellationToken limit)
    {
        if (_isReading)
        {
            input.AdvanceTo(_buffer.Start, _buffer.End);
            (_isReading, _buffer) = (false, default);
        }

        ReadResult read = await input.ReadAsync(limit);
        (_buffer, _isReading, _isCompleted) = (read.Buffer, true, read.IsCompleted);
    }
}
