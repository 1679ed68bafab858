using Microsoft.Extensions.Time.Testing;

namespace Bft.Node.Tests.Tiering;

public sealed class CauseLogTests
{
    private readonly List<string> _lines = [];
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void A_cause_is_logged_when_it_changes_and_as_a_reminder()
    {
        CauseLog log = new(_lines.Add, _time);

        Array.ForEach(["down", "down", "denied", "denied", "down"], log.Report);
        _time.Advance(TimeSpan.FromMinutes(10));
        log.Report("down");

        Assert.Equal(["down", "denied", "down", "down"], _lines);
    }

    [Fact]
    public void Causes_that_never_repeat_do_not_flood_the_log()
    {
        CauseLog log = new(_lines.Add, _time);

        for (int request = 0; request < 200; request++)
        {
            _time.SetUtcNow(_time.Start.AddMinutes(request / 100));
            log.Report($"{request}");
        }

        Assert.Equal(["0", "1", "2", "3", "4", "100"], _lines);
    }
}
