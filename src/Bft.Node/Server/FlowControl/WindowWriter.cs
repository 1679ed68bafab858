using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Runtime.InteropServices;

namespace Bft.Node;

/// <summary>Passes Kestrel's HTTP/2 frames on, but replaces its stream windows with those of <see cref="ReceiveWindow"/>.</summary>
/// <remarks>
/// Kestrel has one fixed window for all calls. A small one limits a distant publisher, and a large one lets every
/// waiting call fill memory. Kestrel is therefore given a window that never binds, and callers are told ours.
/// </remarks>
internal sealed class WindowWriter(int initialWindowBytes, MemoryPool<byte> pool, TimeProvider time)
{
    private const int SettingLength = 6;
    private const ushort InitialWindowSize = 4;

    private static readonly byte[] PingFrame = [0, 0, 8, 6, 0, 0, 0, 0, 0, .. "distance"u8];

    // A flush ends only when its bytes are written, and runs on the flushing thread, as it would without this pipe.
    private readonly Pipe _frames = new(new PipeOptions(
        pool, PipeScheduler.Inline, PipeScheduler.Inline, pauseWriterThreshold: 1, resumeWriterThreshold: 1,
        minimumSegmentSize: pool.MaxBufferSize, useSynchronizationContext: false));

    private readonly ConcurrentDictionary<int, int> _credits = new(1, 4); // bound: calls on a connection
    private readonly byte[] _update = new byte[Http2FrameHead.Length + sizeof(int)];
    private int _isPingDue;
    private volatile bool _hasCredits;
    private long _restOfFrame;
    private long _filledFrames;
    private long _fullMs;
    private bool _isInHeaders;

    /// <summary>Kestrel writes here.</summary>
    public PipeWriter Writer => _frames.Writer;

    /// <summary>The DATA frames sent so far. Tiny ones do not count, because a caller can force them with a tiny window.</summary>
    public long FilledFrames => Volatile.Read(ref _filledFrames);

    /// <summary>The time that finished writes have waited for the line. It rises while a full line is moving.</summary>
    /// <remarks>It is in whole seconds, because a fast line also delays the writes of each burst for a moment.</remarks>
    public int FullSeconds => unchecked((int)(Volatile.Read(ref _fullMs) / 1000));

    /// <summary>Lets a caller send more on one call. Any thread may call it.</summary>
    public void Grant(int stream, int bytes)
    {
        _credits.AddOrUpdate(stream, static (_, more) => more, static (_, waiting, more) => waiting + more, bytes);
        _hasCredits = true;
        _frames.Reader.CancelPendingRead();
    }

    /// <summary>Sends a PING with the next credit.</summary>
    public void Ping() => Volatile.Write(ref _isPingDue, 1);

    /// <summary>Drops credit for a call that has ended.</summary>
    public void End(int stream) => _credits.TryRemove(stream, out _);

    /// <summary>Runs until <see cref="Writer"/> is completed or the connection fails.</summary>
    public async Task CopyToAsync(Stream connection)
    {
        Exception? failure = null;
        try
        {
            ReadResult read;
            do
            {
                read = await _frames.Reader.ReadAsync();
                ReadOnlySequence<byte> rest = read.Buffer;
                int dropped;
                do
                {
                    ReadOnlySequence<byte> ready = rest.Slice(0, Edit(rest, out dropped));
                    foreach (ReadOnlyMemory<byte> segment in ready)
                    {
                        ValueTask writing = segment.IsEmpty ? ValueTask.CompletedTask : connection.WriteAsync(segment);
                        long? delayedAt = writing.IsCompleted ? null : time.MonotonicMs;
                        await writing;
                        if (delayedAt is { } since)
                        {
                            Interlocked.Add(ref _fullMs, time.MonotonicMs - since);
                        }
                    }

                    rest = rest.Slice(ready.Length + dropped);
                }
                while (dropped > 0);

                if (_hasCredits && _restOfFrame == 0 && !_isInHeaders)
                {
                    await WriteCreditsAsync(connection);
                }

                _frames.Reader.AdvanceTo(rest.Start, read.Buffer.End);
            }
            while (!read.IsCompleted);
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            failure = error;
        }
        finally
        {
            await _frames.Reader.CompleteAsync(failure);
        }
    }

    private static void Overwrite(in ReadOnlySequence<byte> buffer, long at, ReadOnlySpan<byte> bytes)
    {
        for (int i = 0; i < bytes.Length; i++)
        {
            foreach (ReadOnlyMemory<byte> segment in buffer.Slice(at + i, 1))
            {
                MemoryMarshal.AsMemory(segment).Span.Fill(bytes[i]);
            }
        }
    }

    /// <summary>Edits the settings in place, and returns how many bytes may be sent. What is edited or dropped must be whole first.</summary>
    /// <param name="buffer">Kestrel's frames.</param>
    /// <param name="dropped">The length of a stream's window update after those bytes, which must not be sent.</param>
    private long Edit(in ReadOnlySequence<byte> buffer, out int dropped)
    {
        dropped = 0;
        SequenceReader<byte> reader = new(buffer);
        Span<byte> head = stackalloc byte[Http2FrameHead.Length];
        while (true)
        {
            long skipped = Math.Min(_restOfFrame, reader.Remaining);
            reader.Advance(skipped);
            _restOfFrame -= skipped;
            if (!reader.TryCopyTo(head))
            {
                return reader.Consumed;
            }

            Http2FrameHead frame = Http2FrameHead.Read(head);
            int length = Http2FrameHead.Length + frame.PayloadLength;
            if (frame.Type == Http2FrameType.Settings)
            {
                if (reader.Remaining < length)
                {
                    return reader.Consumed;
                }

                EditSettings(buffer.Slice(reader.Consumed + Http2FrameHead.Length, frame.PayloadLength));
            }
            else if (frame.Type == Http2FrameType.WindowUpdate && frame.Stream != 0)
            {
                dropped = reader.Remaining < length ? 0 : length;
                return reader.Consumed;
            }
            else if (frame is { Type: Http2FrameType.Data, PayloadLength: >= FrameGuard.TinyData })
            {
                Volatile.Write(ref _filledFrames, _filledFrames + 1);
            }

            // No other frame may come between the frames of one header block.
            _isInHeaders = frame.Type is Http2FrameType.Headers or Http2FrameType.Continuation && !frame.EndsHeaders;
            _restOfFrame = length;
        }
    }

    private void EditSettings(in ReadOnlySequence<byte> settings)
    {
        Span<byte> setting = stackalloc byte[SettingLength];
        for (int at = 0; at < settings.Length; at += SettingLength)
        {
            settings.Slice(at, SettingLength).CopyTo(setting);
            if (BinaryPrimitives.ReadUInt16BigEndian(setting) == InitialWindowSize)
            {
                BinaryPrimitives.WriteInt32BigEndian(setting[sizeof(ushort)..], initialWindowBytes);
                Overwrite(settings, at, setting);
            }
        }
    }

    private async ValueTask WriteCreditsAsync(Stream connection)
    {
        _hasCredits = false;
        if (Interlocked.Exchange(ref _isPingDue, 0) == 1)
        {
            await connection.WriteAsync(PingFrame);
        }

        foreach (int stream in _credits.Keys)
        {
            if (_credits.TryRemove(stream, out int bytes))
            {
                new Http2FrameHead(sizeof(int), Http2FrameType.WindowUpdate, Flags: 0, stream).Write(_update);
                BinaryPrimitives.WriteInt32BigEndian(_update.AsSpan(Http2FrameHead.Length), bytes);
                await connection.WriteAsync(_update);
            }
        }
    }
}
