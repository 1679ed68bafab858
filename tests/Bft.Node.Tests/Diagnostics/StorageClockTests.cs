namespace Bft.Node.Tests.Diagnostics;

public sealed class StorageClockTests
{
    private const long Day = 86_400_000;

    private readonly Host _host = new();
    private long _steadyMs = 1000;

    [Fact]
    public void Ages_include_the_pauses_between_runs_and_within_one()
    {
        Start();
        Run(5000);
        _host.Wait(60_000);
        StorageClock clock = Start();
        Run(4000);
        clock.OnSecond();
        Assert.Equal((68_000, 3000), (clock.LeastAgeOf(2000), clock.LeastAgeOf(7000)));

        _host.Wait(30_000);
        Assert.Equal(0, clock.LeastAgeOf(_steadyMs));
        clock.OnSecond();
        Assert.Equal((98_000, 33_000, 0), (clock.LeastAgeOf(2000), clock.LeastAgeOf(7000), clock.LeastAgeOf(_steadyMs)));
    }

    [Fact]
    public void The_time_between_two_boots_is_shown_but_proves_no_age()
    {
        StorageClock before = Start();
        Run(600_000);
        before.OnSecond();
        _host.Wait(Day);
        _host.Reboot();
        StorageClock clock = Start();

        Assert.Equal(Day + 599_000, clock.AgeOf(2000));
        Assert.InRange(clock.LeastAgeOf(2000), 585_000, 599_000);
    }

    [Fact]
    public async Task A_clean_stop_saves_the_proven_time()
    {
        StorageClock before = Start();
        Run(60_000);
        await before.RunAsync(new Signal(), new CancellationToken(canceled: true));
        _host.Reboot();

        Assert.InRange(Start().LeastAgeOf(2000), 45_000, 59_000);
    }

    [Fact]
    public void The_file_of_version_0_2_gives_the_ages_that_are_shown()
    {
        _steadyMs = 10_000;
        _host.Save([$"0 {_host.UnixMs - Day - _steadyMs}"]);
        StorageClock clock = Start();

        Assert.Equal(Day + 8000, clock.AgeOf(2000));
        Assert.InRange(clock.LeastAgeOf(2000), 0, 8000);
    }

    [Theory]
    [InlineData("not numbers")]
    [InlineData("5 5\n1 1")]
    [InlineData("0 9223372036854775807")]
    [InlineData("boot 0 99999999 0")]
    public void A_damaged_file_makes_nothing_older_than_it_is(string damage)
    {
        Start();
        Run(5000);
        _host.Wait(60_000);
        _host.Save(damage.Split('\n'));

        StorageClock clock = Start();

        Assert.Equal((0, 4000), (clock.LeastAgeOf(2000), clock.AgeOf(2000)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void R9_jumps_that_the_file_does_not_show_make_nothing_older_than_it_is(bool isFileLost)
    {
        Start();
        Run(2000);
        (_host.UnixMs, _steadyMs) = (_host.UnixMs + (3 * Day), _steadyMs + 30_000);
        _host.Reboot();
        _host.Save(isFileLost ? [] : _host.Load());

        Assert.InRange(Start().LeastAgeOf(2000), 0, 1000);
    }

    [Fact]
    public void R9_no_history_of_wrong_clocks_pauses_and_reboots_makes_anything_older_than_it_is()
    {
        Random random = new(40);
        List<(long StoredAt, long RealMs)> stored = [];
        StorageClock clock = Start();
        for (int step = 0; step < 1500; step++)
        {
            switch (random.Next(8))
            {
                case 0:
                    long jump = random.NextInt64(-3 * Day, 3 * Day);
                    _host.UnixMs += jump;
                    _steadyMs += Math.Clamp(jump, 0, 10_000);
                    break;
                case 1:
                    _host.Wait(random.Next(100_000));
                    break;
                case 2:
                    _host.Wait(random.Next(100_000));
                    _host.UnixMs += random.NextInt64(-3 * Day, 3 * Day);
                    if (random.Next(2) == 0)
                    {
                        _host.Reboot();
                    }

                    _steadyMs = stored.LastOrDefault().StoredAt + 1000;
                    clock = Start();
                    break;
                default:
                    Run(random.Next(1000));
                    break;
            }

            stored.Add((_steadyMs, _host.RealMs));
            Assert.All(stored.TakeLast(30), one => Assert.InRange(clock.LeastAgeOf(one.StoredAt), 0, _host.RealMs - one.RealMs + StorageClock.ToleranceMs));
            clock.OnSecond();
        }
    }

    private StorageClock Start() => new(_host, () => _steadyMs);

    private void Run(long ms)
    {
        _steadyMs += ms;
        _host.Wait(ms);
    }

    private sealed class Host : IClockHost
    {
        private IReadOnlyList<string> _file = [];
        private long _bootedAt;

        public long RealMs { get; private set; }

        public string BootId => $"{_bootedAt}";

        public long MonotonicMs => RealMs - _bootedAt;

        public long UnixMs { get; set; } = 1_800_000_000_000;

        public void Wait(long ms) => (RealMs, UnixMs) = (RealMs + ms, UnixMs + ms);

        public void Reboot() => _bootedAt = RealMs;

        public IReadOnlyList<string> Load() => _file;

        public void Save(IReadOnlyList<string> lines) => _file = lines;
    }
}
