using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Bft.Crypto;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Bft.Node;

/// <summary>The body of one request: tells its connection what was taken of it, and since when a message in it is unfinished.</summary>
internal sealed class BodyReader(PipeReader inner, ConnectionState state, int stream) : TappedReader(inner), IRequestBodyPipeFeature
{
    /// <summary>Bytes a second that a message comes with at least, after <see cref="EdgeLimits.MessageTimeout"/>.</summary>
    private const int SlowestBytesPerSecond = 16 * 1024;

    /// <summary>A slower message of an authenticated caller must grow by this much in each <see cref="EdgeLimits.MessageTimeout"/>.</summary>
    private const int GrowthBytesMin = 16 * 1024;

    private volatile StrongBox<PublicKey>? _caller;
    private long _unfinishedSince;
    private long _unfinished;
    private long _grewAt;

    public PipeReader Reader => this;

    public ReceiveWindow Window { get; } = state.NewWindow();

    public ConnectionState ConnectionState => state;

    /// <summary>Changes as the caller reads the response, or as a full line carries what is ahead of it.</summary>
    /// <remarks>Window updates alone come too seldom on a slow line, because a reader sends one for a megabyte or so.</remarks>
    public int ReadProgress => unchecked(state.WindowUpdates.Of(stream) + (state.Windows?.FullSeconds ?? 0));

    /// <summary>The key that was proven on this call; null before.</summary>
    public PublicKey? Caller
    {
        get => _caller?.Value;
        set => _caller = value is { } key ? new StrongBox<PublicKey>(key) : null;
    }

    /// <summary>It said who it is, and has no place yet. To get none is no offence: its key has as many as it may, or is still held off.</summary>
    public bool IsAskingForPlace { get; set; }

    /// <summary>Gives the place of its session back. Called once, when the response is read or given up; null without a session.</summary>
    public Action? OnOver { get; set; }

    /// <summary>A message has been under way for longer than its length explains, and has stopped growing.</summary>
    /// <remarks>One slow line carries all calls of a client to all witnesses, so each call may get very little of it.</remarks>
    public bool IsOverdue(long nowMs, TimeSpan timeout) =>
        Volatile.Read(ref _unfinishedSince) is > 0 and long since
        && nowMs - since > (long)timeout.TotalMilliseconds + (Volatile.Read(ref _unfinished) * 1000 / SlowestBytesPerSecond)
        && (_caller is null || nowMs - Volatile.Read(ref _grewAt) > (long)timeout.TotalMilliseconds);

    protected override void OnArrived(in ReadOnlySequence<byte> bytes)
    {
    }

    /// <summary>gRPC ends a call with an impossible message prefix as UNKNOWN. These statuses count as an offence.</summary>
    /// <remarks>gRPC takes whole messages only, so the unread bytes begin with a prefix: a flag, then a big-endian length.</remarks>
    protected override Exception? WhyRefused(in ReadOnlySequence<byte> unread)
    {
        SequenceReader<byte> prefix = new(unread);
        return !prefix.TryRead(out byte flag) || !prefix.TryReadBigEndian(out int length) ? null
            : flag > 1 ? new RpcException(new Status(StatusCode.Internal, "A message has an invalid compression flag."))
            : length < 0 ? new RpcException(new Status(StatusCode.ResourceExhausted, "A message is longer than the witness accepts."))
            : null;
    }

    protected override void OnExamined(long bytes)
    {
        Window.RoundTrip = TimeSpan.FromTicks(Math.Min(Window.RoundTrip.Ticks, state.RoundTrips.Shortest.Ticks));
        state.Grant(stream, Window.OnRead(bytes, state.Time.GetElapsedTime(0), state.IsMemoryShort));
    }

    protected override void OnTaken(long taken, long left)
    {
        if (left / GrowthBytesMin > _unfinished / GrowthBytesMin)
        {
            Volatile.Write(ref _grewAt, state.Time.MonotonicMs);
        }

        // A reader that takes nothing of what is there waits for the rest of a message.
        Volatile.Write(ref _unfinished, left);
        if (taken > 0 || left == 0)
        {
            Volatile.Write(ref _unfinishedSince, 0);
            state.OnTaken(stream, taken);
        }
        else if (_unfinishedSince == 0)
        {
            Volatile.Write(ref _unfinishedSince, state.Time.MonotonicMs);
        }
    }
}
