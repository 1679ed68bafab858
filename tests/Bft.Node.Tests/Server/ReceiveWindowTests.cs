using System.Buffers;
using System.Buffers.Binary;

namespace Bft.Node.Tests.Server;

public sealed class ReceiveWindowTests
{
    private const int MiB = 1024 * 1024;
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(100);

    private readonly ReceiveWindow _window = new(MiB, 32 * MiB);
    private long _credit = MiB;
    private TimeSpan _now;

    [Fact]
    public void A_distant_fast_caller_reaches_the_widest_window_in_three_round_trips()
    {
        _window.RoundTrip = RoundTrip;

        Run(3, long.MaxValue);

        Assert.InRange(_credit, 31 * MiB, 32 * MiB);
    }

    [Fact]
    public void A_caller_that_has_not_authenticated_keeps_the_smallest_window()
    {
        Run(20, long.MaxValue);

        Assert.InRange(_credit, MiB / 2, MiB);
    }

    [Theory]
    [InlineData(128 * 1024, false)]
    [InlineData(long.MaxValue, true)]
    public void The_window_shrinks_when_little_is_read_or_memory_is_short(long readPerRoundTrip, bool isMemoryShort)
    {
        _window.RoundTrip = RoundTrip;
        Run(5, long.MaxValue);

        Run(300, readPerRoundTrip, isMemoryShort);

        Assert.InRange(_credit, MiB / 2, MiB);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(1000)]
    public async Task Callers_are_told_our_windows_wherever_the_frames_are_cut(int cut)
    {
        byte[] data = Frame(0, 0, 1, [.. Frame(8, 0, 1, [0, 0, 0, 9])]); // a payload that looks like a frame
        byte[] headers = [.. Frame(1, 0, 3, [1, 2]), .. Frame(9, 4, 3, [3])];
        byte[] sent = [.. Frame(4, 0, 0, [0, 3, 0, 0, 0, 64, 0, 4, 8, 0, 0, 0]), .. Frame(8, 0, 0, [1, 0, 0, 0]), .. Frame(8, 0, 1, [4, 0, 0, 0]), .. data, .. headers];
        using MemoryStream connection = new();
        WindowWriter writer = new(MiB, new BlockPool(), TimeProvider.System);
        Task copying = writer.CopyToAsync(connection);

        foreach (byte[] part in sent[..^11].Chunk(cut))
        {
            await writer.Writer.WriteAsync(part);
        }

        writer.Grant(1, 2);
        await writer.Writer.WriteAsync(sent.AsMemory(^11..^10));
        writer.Grant(1, 3);
        writer.Writer.Write(sent.AsSpan(^10..));
        await writer.Writer.CompleteAsync();
        await copying;

        Assert.Equal(
            [
                .. Frame(4, 0, 0, [0, 3, 0, 0, 0, 64, 0, 4, 0, 0x10, 0, 0]), .. Frame(8, 0, 0, [1, 0, 0, 0]),
                .. data, .. headers, .. Frame(8, 0, 1, [0, 0, 0, 5]),
            ],
            connection.ToArray());
    }

    private static byte[] Frame(byte type, byte flags, int stream, byte[] payload)
    {
        byte[] frame = [0, 0, (byte)payload.Length, type, flags, 0, 0, 0, 0, .. payload];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        return frame;
    }

    /// <summary>In each round trip the caller uses the credit that it had at the start.</summary>
    private void Run(int roundTrips, long readMax, bool isMemoryShort = false)
    {
        const int Step = 16 * 1024;
        for (int i = 0; i < roundTrips; i++, _now += RoundTrip)
        {
            for (long left = Math.Min(_credit, readMax); left >= Step; left -= Step)
            {
                _credit += _window.OnRead(Step, _now, isMemoryShort) - Step;
            }
        }
    }
}
