using Bft.Cli.Clusters;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests;

public sealed class BusyLineTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(0, 3)]
    [InlineData(1_000, 3)]
    [InlineData(1_000_000, 123)]
    [InlineData(100_000, 336)]
    public void A_timeout_is_postponed_while_a_batch_is_on_its_way_but_not_for_ever(int bytesPerSecond, int endsAtSecond) =>
        Assert.Equal(endsAtSecond, EndOf(limit: 3, second => new Moved((long)second * bytesPerSecond, 0)));

    [Fact]
    public void A_call_that_moves_batch_after_batch_has_as_long_as_it_takes() =>
        Assert.InRange(EndOf(limit: 60, second => new Moved(Math.Min(second, 3600) * 350_000L, Math.Min(second, 3600) / 6)), 3600, 3610);

    [Fact]
    public void The_end_of_a_slow_upload_has_time_to_leave_the_buffers() =>
        Assert.InRange(EndOf(limit: 60, second => new Moved(Math.Min(second, 100) * 64_000L, 0)), 115, 120);

    [Theory]
    [InlineData(0, false)]
    [InlineData(350_000, true)]
    public async Task Work_outlasts_its_timeout_only_on_a_busy_line(int bytesPerSecond, bool ends)
    {
        SteppedTime time = new();
        TaskCompletionSource work = new();

        Assert.Equal(ends, await LineOf(limit: 3).WaitAsync(work.Task, MovedSoFar, time));

        Moved MovedSoFar()
        {
            if (++time.Seconds == 10)
            {
                work.SetResult();
            }

            return new Moved(time.Seconds * bytesPerSecond, 0);
        }
    }

    private BusyLine LineOf(int limit) => new(TimeSpan.FromSeconds(limit), _cluster.Folder.Load().Committee);

    private int EndOf(int limit, Func<int, Moved> movedAt)
    {
        BusyLine line = LineOf(limit);
        int second = 1;
        while (line.IsBusy(TimeSpan.FromSeconds(second), movedAt(second)) || second < limit)
        {
            second++;
        }

        return second;
    }

    private sealed class SteppedTime : TimeProvider
    {
        public long Seconds { get; set; }

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Seconds;
    }
}
