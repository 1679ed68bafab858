namespace Bft.Messaging;

/// <summary>Passes notices on to a log without letting a flood drown it. It is thread-safe.</summary>
/// <remarks>
/// Ten notices of each kind pass in a minute. For the rest, one notice without a position gives their number and the
/// total, at the end of that minute or when the limiter is disposed.
/// </remarks>
internal sealed class BusNoticeLimiter : IDisposable
{
    private const int ShownMax = 10;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<BusNoticeKind, Tally> _tallies = []; // bound: the kinds
    private readonly Action<BusNotice> _write;
    private readonly ITimer _timer;

    /// <param name="write">Writes a notice to the log. It is called on any thread, and must not throw.</param>
    /// <param name="time">The clock. The default is the system's.</param>
    public BusNoticeLimiter(Action<BusNotice> write, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(write);
        _write = write;
        _timer = (time ?? TimeProvider.System).CreateTimer(_ => WriteTotals(), null, Interval, Interval);
    }

    /// <summary>Takes a notice. Use this method as <see cref="BusOptions.OnNotice"/>.</summary>
    public void OnNotice(BusNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        lock (_gate)
        {
            Tally before = _tallies.GetValueOrDefault(notice.Kind);
            _tallies[notice.Kind] = new Tally(before.InInterval + 1, before.Total + 1, notice);
            if (before.InInterval >= ShownMax)
            {
                return;
            }
        }

        _write(notice);
    }

    /// <summary>Writes the totals that are still due.</summary>
    public void Dispose()
    {
        _timer.Dispose();
        WriteTotals();
    }

    private void WriteTotals()
    {
        Tally[] tallies;
        lock (_gate)
        {
            tallies = [.. _tallies.Values];
            Array.ForEach(tallies, tally => _tallies[tally.Last.Kind] = tally with { InInterval = 0 });
        }

        foreach ((long count, long total, BusNotice last) in tallies.Where(tally => tally.InInterval > ShownMax))
        {
            _write(last with
            {
                Position = null,
                Description = FormattableString.Invariant(
                    $"Notices of the kind {last.Kind}: {total} in all, and {count - ShownMax} more were not shown. The last: {last.Description}"),
            });
        }
    }

    private readonly record struct Tally(long InInterval, long Total, BusNotice Last);
}
