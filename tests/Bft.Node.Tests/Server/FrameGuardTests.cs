using System.Buffers.Binary;
using System.Buffers;
using System.IO.Pipelines;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Microsoft.AspNetCore.Connections;

namespace Bft.Node.Tests.Server;

public sealed class FrameGuardTests
{
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte ResetStream = 3;
    private const byte Ping = 6;
    private const byte WindowUpdate = 8;
    private static readonly EdgeLimits Limits = EdgeLimits.Default with { UnauthenticatedFramesPerSecond = 2, FramesPerSecond = 20, UnauthenticatedBytesMax = 100_000 };
    private readonly ConnectionLimiter _limiter = new(Limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
    private readonly DefaultConnectionContext _connection = new();
    private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 0));
    private readonly FrameGuard _guard;

    public FrameGuardTests()
    {
        _ = _limiter.ServeAsync(_connection, _ => new TaskCompletionSource().Task);
        _guard = new FrameGuard(_pipe.Reader, ConnectionState, Limits);
        _pipe.Writer.Write(new byte[24]); // the preface
    }

    private ConnectionState ConnectionState => _connection.Features.Get<ConnectionState>()!;

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(5000)]
    public async Task Bodies_are_counted_whatever_the_cuts(int cut)
    {
        Write(Headers, 1, 60);
        Write(Data, 1, 1000);
        Write(Data, 1, 16_384);
        Write(Ping, 0, 8);
        Write(Data, 3, 50);
        await ReadAsync(cut);
        Assert.Equal(1000 + 16_384 + 50, _limiter.UnreadBytes);
        ConnectionState.End(1);
        Assert.Equal(50, _limiter.UnreadBytes);
    }

    [Fact]
    public async Task What_came_on_a_stream_counts_no_more_when_that_is_reset()
    {
        Write(Data, 1, 1000);
        Write(Data, 3, 50);
        Write(ResetStream, 1, 4);

        await ReadAsync(100_000);

        Assert.Equal(50, _limiter.UnreadBytes);
    }

    [Theory]
    [InlineData(Ping, 8, true)]
    [InlineData(Headers, 16_000, true)]
    [InlineData(Data, 0, true)]
    [InlineData(Data, 31, true)]
    [InlineData(Data, 32, false)]
    [InlineData(Data, 1000, false)]
    public async Task Frames_without_content_are_few(byte type, int length, bool isOver)
    {
        for (int i = 0; i < 40; i++)
        {
            Write(type, 1, length);
        }

        await ReadAsync(100_000);
        Assert.Equal(isOver, ConnectionState.IsGone);
    }

    [Fact]
    public async Task A_client_may_send_more_of_them_than_a_stranger()
    {
        Assert.True(_limiter.TryAdmit(ConnectionState, new PublicKey(new byte[PublicKey.Length]), out _));
        for (int i = 0; i < 100; i++)
        {
            Write(Ping, 0, 8);
        }

        await ReadAsync(100_000);
        Assert.False(ConnectionState.IsGone);
        Write(Ping, 0, 8);
        await ReadAsync(100_000);
        for (int i = 0; i < 100; i++)
        {
            Write(Ping, 0, 8);
        }

        await ReadAsync(100_000);
        Assert.True(ConnectionState.IsGone);
    }

    [Theory]
    [InlineData(true, 16_384, false)]
    [InlineData(true, 32, false)]
    [InlineData(true, 1, true)]
    [InlineData(false, 16_384, true)]
    public async Task A_client_may_answer_each_filled_frame_with_control_frames(bool isKnown, int length, bool isOver)
    {
        Assert.True(!isKnown || _limiter.TryAdmit(ConnectionState, new PublicKey(new byte[PublicKey.Length]), out _));
        for (int i = 0; i < 2000; i++)
        {
            await SendAsync(length);
            Write(Ping, 0, 8);
            Write(WindowUpdate, 0, 4);
            Write(WindowUpdate, 1, 4);
            await ReadAsync(100_000);
        }

        Assert.Equal(isOver, ConnectionState.IsGone);
    }

    [Fact]
    public async Task A_long_download_does_not_pay_for_a_flood_after_it()
    {
        Assert.True(_limiter.TryAdmit(ConnectionState, new PublicKey(new byte[PublicKey.Length]), out _));
        for (int i = 0; i < 2000; i++)
        {
            await SendAsync(1000);
        }

        for (int i = 0; i < 2000; i++)
        {
            Write(Ping, 0, 8);
        }

        await ReadAsync(100_000);
        Assert.True(ConnectionState.IsGone);
    }

    [Fact]
    public async Task Streams_that_nobody_serves_are_bounded()
    {
        for (int stream = 1; stream < 2000; stream += 2)
        {
            Write(Data, stream, 40);
        }

        await ReadAsync(1_000_000);
        Assert.True(ConnectionState.IsGone);
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(16_384, false)]
    public async Task A_caller_may_send_only_what_it_was_granted(int granted, bool isOver)
    {
        Assert.True(_limiter.TryAdmit(ConnectionState, new PublicKey(new byte[PublicKey.Length]), out _));
        ConnectionState.Begin(1);
        ConnectionState.Grant(1, granted);
        for (int sent = 0; sent <= Limits.StreamWindowBytes; sent += 16_384)
        {
            Write(Data, 1, 16_384);
        }

        await ReadAsync(2_000_000);

        Assert.Equal(isOver, ConnectionState.IsGone);
    }

    [Fact]
    public async Task Padding_is_not_counted_as_unread()
    {
        _pipe.Writer.Write<byte>([0, 2, 0, Data, 8, 0, 0, 0, 1, 11, .. new byte[511]]);

        await ReadAsync(7);

        Assert.Equal(500, _limiter.UnreadBytes);
    }

    private static byte[] Frame(byte type, int stream, int length)
    {
        byte[] frame = new byte[9 + length];
        BinaryPrimitives.WriteInt32BigEndian(frame, length << 8);
        frame[3] = type;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        return frame;
    }

    private void Write(byte type, int stream, int length) => _pipe.Writer.Write(Frame(type, stream, length));

    /// <summary>Sends a DATA frame to the caller, as Kestrel does.</summary>
    private async Task SendAsync(int length)
    {
        if (ConnectionState.Windows is null)
        {
            ConnectionState.Windows = new WindowWriter(Limits.StreamWindowBytes, new BlockPool(), TimeProvider.System);
            _ = ConnectionState.Windows.CopyToAsync(Stream.Null);
        }

        await ConnectionState.Windows.Writer.WriteAsync(Frame(Data, 1, length));
    }

    /// <summary>As Kestrel reads: everything that came, in pieces; now and then it leaves some for later.</summary>
    private async Task ReadAsync(int cut)
    {
        await _pipe.Writer.FlushAsync();
        while (_guard.TryRead(out ReadResult read))
        {
            long taken = Math.Min(cut, read.Buffer.Length);
            _guard.AdvanceTo(read.Buffer.GetPosition(taken));
            if (taken == read.Buffer.Length)
            {
                return;
            }
        }
    }
}
