using System.IO.Pipelines;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Node.Tests.Server;

public sealed class BodyReaderTests
{
    [Theory]
    [InlineData(true, 8000, 200, false)]
    [InlineData(true, 1000, 200, false)]
    [InlineData(true, 100, 200, true)]
    [InlineData(true, 8000, 100, true)]
    [InlineData(false, 8000, 200, true)]
    public async Task A_message_of_a_client_is_overdue_only_when_it_stops_growing(
        bool isAuthenticated, int bytesPerSecond, int untilSecond, bool isOverdue)
    {
        EdgeLimits limits = EdgeLimits.Default;
        FakeTimeProvider time = new(DateTimeOffset.MinValue);
        ConnectionLimiter limiter = new(limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), time);
        await using DefaultConnectionContext connection = new();
        Pipe pipe = new(new PipeOptions(pauseWriterThreshold: 0));
        BodyReader body = new(pipe.Reader, new ConnectionState(limiter, connection, limits), stream: 1)
        {
            Caller = isAuthenticated ? new PublicKey(new byte[PublicKey.Length]) : null,
        };

        bool wasOverdue = false;
        for (int second = 1; second <= 200; second++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            if (second <= untilSecond)
            {
                await pipe.Writer.WriteAsync(new byte[bytesPerSecond]);
                ReadResult read = await body.ReadAsync();
                body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            }

            wasOverdue |= body.IsOverdue(time.MonotonicMs, limits.MessageTimeout);
        }

        Assert.Equal(isOverdue, wasOverdue);
    }

    [Theory]
    [InlineData(1, 1000, true)]
    [InlineData(1, 5, false)]
    [InlineData(0, 1000, false)]
    public async Task R6_a_full_line_that_moves_is_progress_and_a_burst_or_an_idle_line_is_not(
        int lineBufferBytes, int delayMs, bool isProgress)
    {
        FakeTimeProvider time = new(DateTimeOffset.MinValue);
        ConnectionLimiter limiter = new(EdgeLimits.Default, new NodeLog(TextWriter.Null, new WitnessIndex(0)), time);
        await using DefaultConnectionContext connection = new();
        WindowWriter windows = new(EdgeLimits.Default.StreamWindowBytes, new BlockPool(), time);
        BodyReader body = new(new Pipe().Reader, new ConnectionState(limiter, connection, EdgeLimits.Default) { Windows = windows }, stream: 1);
        Pipe line = new(new PipeOptions(pauseWriterThreshold: lineBufferBytes, resumeWriterThreshold: lineBufferBytes)); // 0 is no limit
        Task copying = windows.CopyToAsync(line.Writer.AsStream());
        int before = body.ReadProgress;

        ValueTask<FlushResult> written = windows.Writer.WriteAsync((byte[])[0, 0, 100, 0, 0, 0, 0, 0, 3, .. new byte[100]]);
        Assert.Equal(before, body.ReadProgress);
        time.Advance(TimeSpan.FromMilliseconds(delayMs));
        line.Reader.AdvanceTo((await line.Reader.ReadAsync()).Buffer.End);
        await written;

        Assert.Equal(isProgress, body.ReadProgress != before);
        await windows.Writer.CompleteAsync();
        await copying;
    }
}
