using Bft.Wire.Dialing;

namespace Bft.Wire.Tests.Dialing;

public sealed class GatheringStreamTests : IDisposable
{
    private static readonly byte[] Frame = new byte[GatheringStream.FrameBytes];

    private readonly ManualTime _time = new();
    private readonly Line _line = new();
    private readonly GatheringStream _stream;

    public GatheringStreamTests() => _stream = new GatheringStream(_line, _time);

    public void Dispose()
    {
        _stream.Dispose();
        _line.Dispose();
    }

    [Fact]
    public async Task Full_frames_leave_in_one_write_with_the_end_of_their_message()
    {
        await ProveFastAsync();

        await WriteFramesAsync(6);
        await _stream.WriteAsync(new byte[100]);

        Assert.Equal([(6 * Frame.Length) + 100], _line.Writes);
    }

    [Fact]
    public async Task The_timer_sends_a_message_that_ends_with_a_full_frame()
    {
        await ProveFastAsync();
        await WriteFramesAsync(2);
        Assert.Empty(_line.Writes);

        _time.Fire();

        Assert.Equal([2 * Frame.Length], _line.Writes);
    }

    [Fact]
    public async Task A_line_that_has_become_slow_gathers_nothing()
    {
        await ProveFastAsync();
        _time.Now += TimeSpan.FromSeconds(1);

        for (int frames = 1; frames < 200; frames++, _time.Now += TimeSpan.FromMilliseconds(100))
        {
            await _stream.WriteAsync(Frame);
            Assert.Equal(frames, _line.Writes.Count);
        }
    }

    [Fact]
    public async Task A_write_that_fails_late_closes_the_connection()
    {
        await ProveFastAsync();
        await WriteFramesAsync(1);
        _line.IsBroken = true;

        _time.Fire();

        Assert.False(_stream.CanRead);
    }

    [Fact]
    public async Task Any_mix_of_writes_and_timers_keeps_the_bytes_in_order()
    {
        Random random = new(1);
        using MemoryStream expected = new();
        for (int i = 0; i < 1000; i++)
        {
            byte[] bytes = new byte[random.Next(10) > 0 ? Frame.Length : random.Next(2 * GatheringStream.BufferBytes)];
            random.NextBytes(bytes);
            expected.Write(bytes);
            await _stream.WriteAsync(bytes);
            Array.Clear(bytes);
            if (random.Next(20) == 0)
            {
                _time.Fire();
            }
        }

        _time.Fire();

        Assert.True(expected.ToArray().AsSpan().SequenceEqual(_line.ToArray()));
    }

    private async Task ProveFastAsync()
    {
        await WriteFramesAsync((GatheringStream.FastBytesPerSecond / Frame.Length) + 1);
        await _stream.FlushAsync();
        _line.Writes.Clear();
    }

    private async Task WriteFramesAsync(int count)
    {
        for (int i = 0; i < count; i++)
        {
            await _stream.WriteAsync(Frame);
        }
    }

    private sealed class Line : MemoryStream
    {
        public List<int> Writes { get; } = [];

        public bool IsBroken { get; set; }

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            Writes.Add(buffer.Length);
            return IsBroken ? throw new IOException("The line is broken.") : base.WriteAsync(buffer, cancellationToken);
        }
    }
}
