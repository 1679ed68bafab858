namespace Bft.Node.Tests.Tiering;

public sealed class CauseLogTests
{
    private readonly List<string> _lines = [];
    private readonly ManualTime _time = new();

    [Fact]
    public void A_cause_is_logged_when_it_changes_and_as_a_reminder()
    {
        CauseLog log = new(_lines.Add, _time);

        Array.ForEach(["down", "down", "denied", "denied", "down"], log.Report);
        _time.Minutes = 10;
        log.Report("down");

        Assert.Equal(["down", "denied", "down", "down"], _lines);
    }

    [Fact]
    public void Causes_that_never_repeat_do_not_flood_the_log()
    {
        CauseLog log = new(_lines.Add, _time);

        for (int request = 0; request < 200; request++)
        {
            _time.Minutes = request / 100;
            log.Report($"{request}");
        }

        Assert.Equal(["0", "1", "2", "3", "4", "100"], _lines);
    }

    private sealed class ManualTime : TimeProvider
    {
        public int Minutes { get; set; }

        public override long GetTimestamp() => Minutes * 60 * TimestampFrequency;
    }
}
