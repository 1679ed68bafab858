using System.Buffers;
using System.Runtime.CompilerServices;

namespace Bft.Wire.Dialing;

/// <summary>Gathers the writes of a large message below TLS, so that they need fewer system calls and wake-ups.</summary>
/// <remarks>
/// The HTTP/2 client writes each frame of 16 KiB by itself. Another frame nearly always follows a full one at once, so
/// a full one waits. If none follows, because the message or the window ends exactly there, a timer sends it.
/// </remarks>
internal sealed class GatheringStream : SequentialStream
{
    /// <summary>A full DATA frame with its head.</summary>
    internal const int FrameBytes = (16 * 1024) + 9;

    internal const int BufferBytes = 128 * 1024;

    /// <summary>A slower line gathers nothing, because a ping would wait too long behind the buffer.</summary>
    internal const int FastBytesPerSecond = 1024 * 1024;

    /// <summary>TLS 1.3 adds 22 bytes to each of a frame's two records.</summary>
    private const int TlsBytes = 2 * 22;

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(2);

    private readonly Stream _inner;
    private readonly SemaphoreSlim _writing = new(1);
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private byte[]? _buffer;
    private int _length;
    private long _countedSince;
    private int _counted;
    private long? _fastAt;

    public GatheringStream(Stream inner, TimeProvider time)
    {
        (_inner, _time, _countedSince) = (inner, time, time.GetTimestamp());
        _timer = time.CreateTimer(
            static stream => _ = ((GatheringStream)stream!).SendLateAsync(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public override bool CanRead => _inner.CanRead;

    public override bool CanWrite => _inner.CanWrite;

    public override int Read(byte[] buffer, int offset, int count) => _inner.Read(buffer, offset, count);

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        _inner.ReadAsync(buffer, offset, count, cancellationToken);

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _inner.ReadAsync(buffer, cancellationToken);

    public override void Write(byte[] buffer, int offset, int count) =>
        WriteAsync(buffer, offset, count, CancellationToken.None).GetAwaiter().GetResult();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        WriteAsync(buffer, mayWait: IsFullFrame(buffer.Length) && CountFullFrame(), cancellationToken);

    public override void Flush() => FlushAsync(CancellationToken.None).GetAwaiter().GetResult();

    public override Task FlushAsync(CancellationToken cancellationToken) =>
        WriteAsync(default, mayWait: false, cancellationToken).AsTask();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            // A write may still use the buffer, so it is left to the garbage collector.
            _timer.Dispose();
            _inner.Dispose();
        }

        base.Dispose(disposing);
    }

    private static bool IsFullFrame(int bytes) => bytes is FrameBytes or FrameBytes + TlsBytes;

    /// <summary>Returns whether the line was fast within the last second.</summary>
    private bool CountFullFrame()
    {
        long now = _time.GetTimestamp();
        _counted += FrameBytes;
        if (_counted >= FastBytesPerSecond)
        {
            _fastAt = now - _countedSince < _time.TimestampFrequency ? now : null;
            (_counted, _countedSince) = (0, now);
        }

        return now - _fastAt < _time.TimestampFrequency;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, bool mayWait, CancellationToken cancellationToken)
    {
        await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_length + bytes.Length > BufferBytes)
            {
                await SendAsync(cancellationToken).ConfigureAwait(false);
            }

            if (mayWait || _length > 0)
            {
                Append(bytes.Span);
            }
            else if (!bytes.IsEmpty)
            {
                await _inner.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
            }

            if (!mayWait)
            {
                await SendAsync(cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            _writing.Release();
        }
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        if (_buffer is null)
        {
            _buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
            _timer.Change(Delay, Timeout.InfiniteTimeSpan);
        }

        bytes.CopyTo(_buffer.AsSpan(_length));
        _length += bytes.Length;
    }

    private async ValueTask SendAsync(CancellationToken cancellationToken)
    {
        if (_buffer is not { } buffer)
        {
            return;
        }

        ReadOnlyMemory<byte> gathered = buffer.AsMemory(0, _length);
        (_buffer, _length) = (null, 0);
        _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        try
        {
            await _inner.WriteAsync(gathered, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            // Earlier writes were reported as done, so nothing may follow the gap.
            await _inner.DisposeAsync().ConfigureAwait(false);
            throw;
        }

        ArrayPool<byte>.Shared.Return(buffer);
    }

    /// <summary>A failure closes the connection, which its reader notices.</summary>
    private async Task SendLateAsync() =>
        await FlushAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
