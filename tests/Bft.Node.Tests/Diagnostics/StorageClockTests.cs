namespace Bft.Node.Tests.Diagnostics;

public sealed class StorageClockTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();
    private readonly Host _host = new();
    private long _steadyMs = 1000;

    public void Dispose() => File.Delete(_path);

    [Fact]
    public void Ages_include_the_pauses_between_runs_and_within_one()
    {
        Start();
        Run(5000);
        _host.NowMs += 60_000;
        StorageClock clock = Start();
        Run(4000);
        clock.OnSecond();
        Assert.Equal((68_000, 3000), (clock.AgeOf(2000), clock.AgeOf(7000)));

        _host.NowMs += 30_000;
        clock.OnSecond();
        Assert.Equal((98_000, 33_000), (clock.AgeOf(2000), clock.AgeOf(7000)));
    }

    [Theory]
    [InlineData("", -3_600_000)]
    [InlineData("not numbers", 60_000)]
    [InlineData("5 5\n1 1", 60_000)]
    [InlineData("0 9223372036854775807", 60_000)]
    public void A_damaged_file_or_a_clock_that_is_set_back_makes_nothing_older_than_it_is(string damage, long pauseMs)
    {
        Start();
        Run(5000);
        _host.NowMs += pauseMs;
        if (damage.Length > 0)
        {
            File.WriteAllText(_path, damage);
        }

        Assert.Equal(4000, Start().AgeOf(2000));
    }

    private StorageClock Start() => new(_path, () => _steadyMs, _host);

    private void Run(long ms) => (_steadyMs, _host.NowMs) = (_steadyMs + ms, _host.NowMs + ms);

    private sealed class Host : TimeProvider
    {
        public long NowMs { get; set; } = 1_800_000_000_000;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(NowMs);
    }
}
