using System.Globalization;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Tells how long ago something was stored, including the time for which the witness was not running.</summary>
/// <remarks>
/// The journal's clock stands still while the witness does, and follows short jumps of the wall clock. This class maps
/// it to the <i>proven time</i>, which advances with the host's monotonic clock and so never runs ahead of real time.
/// Nothing but the wall clock measures the time between two boots, so that time counts only in ages that are shown.
/// Without its file, batches seem newer than they are, so a reader gets more than it asked for and never less.
/// </remarks>
internal sealed class StorageClock
{
    /// <summary>Smaller differences between the clocks are not recorded, so an age may be too high by this much.</summary>
    public const long ToleranceMs = 250;

    private const int PeriodsMax = 4096;

    /// <summary>The proven time is saved this often and at a stop, so a power cut makes batches seem newer by up to this much more.</summary>
    private const long SaveEveryMs = 600_000;

    private const long Step = WitnessJournal.ClockStep;

    private readonly IClockHost _host;
    private readonly Func<long> _steadyMs;
    private readonly long _origin; // the proven time minus the monotonic clock
    private readonly long _bootFrom; // the journal's time at the first start in this boot
    private readonly long _runFrom;
    private volatile Period[] _periods; // bound: PeriodsMax; From ascends
    private long _lookedAt;
    private long _savedAt; // in proven time

    /// <param name="host">The host's clocks, and the file.</param>
    /// <param name="steadyMs">Reads the journal's clock, which must be a whole step above all stored times now.</param>
    public StorageClock(IClockHost host, Func<long> steadyMs)
    {
        (_host, _steadyMs, _lookedAt) = (host, steadyMs, steadyMs());
        _runFrom = _lookedAt;
        (Boot? boot, Period[] periods) = Parse(host.Load());
        _periods = [.. periods.Where(period => period.From < _lookedAt)];

        // The journal's clock may have followed any number of jumps just before a crash, so only the saved time is proven.
        // Version 0.2.0 saved none, and its last run is taken to have ended with one jump.
        long origin = (boot?.Proven ?? _lookedAt - Step - SteadyClock.StepMax) - host.MonotonicMs;
        (_origin, _bootFrom) = boot is { } known && string.Equals(known.Id, host.BootId, StringComparison.Ordinal)
            ? (known.Origin, Math.Min(known.From, _lookedAt))
            : (origin, _lookedAt);
        Begin(_lookedAt, ProvenMs - _lookedAt);
    }

    /// <inheritdoc cref="WitnessJournal.ClockMs"/>
    public long SteadyMs => _steadyMs();

    private long ProvenMs => _origin + _host.MonotonicMs;

    /// <summary>What was stored after the last look has this time or a later one.</summary>
    private long UnseenFrom => Math.Max(Volatile.Read(ref _lookedAt) - Step, _runFrom);

    /// <summary>Returns how old a time of the journal's clock is at least, in milliseconds. Any thread may call it.</summary>
    public long LeastAgeOf(long storedAt)
    {
        // Nothing says which jumps the journal's clock followed before the first period.
        storedAt = Math.Max(storedAt, _periods[0].From);

        // A pause may have ended since the last look, so the newest times are not mapped by a period alone.
        long unseenFrom = UnseenFrom;
        long age = ProvenMs - storedAt - PeriodOf(storedAt).Offset;
        return Math.Max(0, storedAt >= unseenFrom ? Math.Min(age, _steadyMs() - storedAt) : age);
    }

    /// <summary>Returns the likely age, which trusts the wall clock for the time before this boot. Any thread may call it.</summary>
    public long AgeOf(long storedAt)
    {
        Period period = PeriodOf(storedAt);
        long unproven = Math.Max(0, _periods[0].From - storedAt);
        return Math.Max(LeastAgeOf(storedAt) + unproven, period.From < _bootFrom ? _host.UnixMs - storedAt - period.Offset - period.Lead : 0);
    }

    /// <summary>Looks whenever the signal says that the journal's clock is current, and saves the proven time at the end.</summary>
    public async Task RunAsync(Signal seconds, CancellationToken stopping)
    {
        try
        {
            while (true)
            {
                await seconds.WaitAsync(stopping);
                OnSecond();
            }
        }
        catch (OperationCanceledException)
        {
            Begin(_periods[^1].From, _periods[^1].Offset);
        }
    }

    /// <summary>Notices a pause of the process, or a change of the wall clock.</summary>
    public void OnSecond()
    {
        long now = _steadyMs();
        (long offset, Period last) = (ProvenMs - now, _periods[^1]);
        if (offset > last.Offset + ToleranceMs)
        {
            Begin(UnseenFrom, Math.Max(offset, PeriodOf(UnseenFrom).Offset));
        }
        else if (offset < last.Offset - ToleranceMs && now > last.From)
        {
            Begin(now, offset);
        }
        else if (Math.Abs(_host.UnixMs - ProvenMs - last.Lead) > ToleranceMs || ProvenMs - _savedAt >= SaveEveryMs)
        {
            Begin(last.From, last.Offset);
        }

        Volatile.Write(ref _lookedAt, now);
    }

    private static (Boot? Boot, Period[] Periods) Parse(IEnumerable<string> file)
    {
        string[][] lines = [.. file.Take(PeriodsMax + 1).Select(line => line.Split(' '))];
        try
        {
            Boot? boot = lines is [["boot", var id, var origin, var from, var proven], ..]
                ? new Boot(id, Number(origin), Number(from), Number(proven))
                : null;
            Period[] periods = [.. lines.Skip(boot is null ? 0 : 1).Select(line => line switch
            {
                [var start, var offset, var lead] => new Period(Number(start), Number(offset), Number(lead)),

                // Version 0.2.0 measured its pauses with the wall clock, so they prove nothing.
                [var start, var lead] => new Period(Number(start), 0, Number(lead)),
                _ => throw new FormatException(),
            })];
            return periods.Length > 0 && periods.Zip(periods.Skip(1)).All(pair => pair.First.From < pair.Second.From) ? (boot, periods) : (null, []);
        }
        catch (FormatException)
        {
            return (null, []);
        }
    }

    private static long Number(string text) =>
        long.TryParse(text, CultureInfo.InvariantCulture, out long number) && number is > -(1L << 48) and < 1L << 48 ? number : throw new FormatException();

    private Period PeriodOf(long storedAt)
    {
        Period[] periods = _periods;
        int period = periods.Length - 1;
        while (period > 0 && periods[period].From > storedAt)
        {
            period--;
        }

        return periods[period];
    }

    private void Begin(long from, long offset)
    {
        // The wall clock's latest reading is the best one for the whole boot, because clocks are corrected after a start.
        long lead = _host.UnixMs - ProvenMs;
        List<Period> periods =
        [
            .. _periods.Where(period => period.From < from).Select(period => period.From < _bootFrom ? period : period with { Lead = lead }),
            new Period(from, offset, lead),
        ];
        if (periods.Count > PeriodsMax)
        {
            periods[1] = periods[1] with { Offset = Math.Max(periods[0].Offset, periods[1].Offset) };
            periods.RemoveAt(0);
        }

        (_periods, _savedAt) = ([.. periods], ProvenMs);
        _host.Save(
        [
            FormattableString.Invariant($"boot {_host.BootId} {_origin} {_bootFrom} {_savedAt}"),
            .. periods.Select(period => FormattableString.Invariant($"{period.From} {period.Offset} {period.Lead}")),
        ]);
    }

    private readonly record struct Boot(string Id, long Origin, long From, long Proven);

    /// <summary>From this time of the journal's clock on, the proven time was ahead of it by the offset, and Unix time by the lead more.</summary>
    private readonly record struct Period(long From, long Offset, long Lead);
}
