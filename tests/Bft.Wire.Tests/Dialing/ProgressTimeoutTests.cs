using Bft.Wire.Dialing;

namespace Bft.Wire.Tests.Dialing;

public sealed class ProgressTimeoutTests
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(5);

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1_000, 1)]
    [InlineData(100_000, 6)]
    public void The_timeout_begins_again_while_bytes_move_but_not_for_ever(int bytesPerPeriod, int periods)
    {
        Traffic traffic = new();
        using Stream line = traffic.Count(Stream.Null);
        ManualTime time = new();
        using ProgressTimeout timeout = new(traffic, Period, CancellationToken.None, time: time);

        int passed = 0;
        for (; !timeout.Token.IsCancellationRequested && passed < 100; passed++)
        {
            line.Write(new byte[bytesPerPeriod], 0, bytesPerPeriod);
            time.Fire();
        }

        Assert.Equal(periods, passed);
    }
}
