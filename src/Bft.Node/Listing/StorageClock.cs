using System.Globalization;

namespace Bft.Node;

/// <summary>Tells how long ago something was stored, including the time for which the witness was not running.</summary>
/// <remarks>
/// The journal's clock stands still while the witness does. This class notes each pause in a small file. Without the
/// file, batches seem newer than they are, so a reader gets more than it asked for and never less.
/// </remarks>
internal sealed class StorageClock
{
    private const int PausesMax = 4096;
    private const long PauseMinMs = 1000;

    private readonly string _path;
    private readonly Func<long> _steadyMs;
    private readonly TimeProvider _time;
    private volatile Period[] _periods; // bound: PausesMax; both fields ascend
    private long _lookedAt;

    /// <param name="path">The file.</param>
    /// <param name="steadyMs">Reads the journal's clock, which must be above all stored times now.</param>
    /// <param name="time">The host's clock.</param>
    public StorageClock(string path, Func<long> steadyMs, TimeProvider time)
    {
        (_path, _steadyMs, _time, _periods) = (path, steadyMs, time, Load(path));
        _lookedAt = steadyMs();
        Begin(_lookedAt, OffsetAt(_lookedAt));
    }

    /// <summary>Returns the age of a time on the journal's clock, in milliseconds. Any thread may call it.</summary>
    public long AgeOf(long storedAt)
    {
        Period[] periods = _periods;
        int period = periods.Length - 1;
        while (period > 0 && periods[period].From > storedAt)
        {
            period--;
        }

        return Math.Max(0, _steadyMs() - storedAt) + periods[^1].Offset - periods[period].Offset;
    }

    /// <summary>Notices a suspended machine, or a change of its clock.</summary>
    public void OnSecond()
    {
        long now = _steadyMs();
        if (OffsetAt(now) is var offset && Math.Abs(offset - _periods[^1].Offset) > PauseMinMs)
        {
            Begin(Math.Max(_lookedAt - Storage.WitnessJournal.ClockStep, _periods[^1].From), offset);
        }

        _lookedAt = now;
    }

    private static Period[] Load(string path)
    {
        try
        {
            Period[] periods = [.. File.ReadLines(path).Take(PausesMax).Select(Period.Parse)];
            return periods.Zip(periods.Skip(1)).All(pair => pair.First.From < pair.Second.From && pair.First.Offset <= pair.Second.Offset)
                ? periods
                : [];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or FormatException)
        {
            return [];
        }
    }

    private long OffsetAt(long steadyMs) => _time.GetUtcNow().ToUnixTimeMilliseconds() - steadyMs;

    private void Begin(long from, long offset)
    {
        // After the host's clock was set back, nothing may seem to lie in the future.
        IEnumerable<Period> earlier = _periods.Where(period => period.From < from).TakeLast(PausesMax - 1)
            .Select(period => period with { Offset = Math.Min(period.Offset, offset) });
        _periods = [.. earlier, new Period(from, offset)];
        try
        {
            File.WriteAllLines(_path + ".new", _periods.Select(period => FormattableString.Invariant($"{period.From} {period.Offset}")));
            File.Move(_path + ".new", _path, overwrite: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The journal reports a failing disk, and this file is only a refinement.
        }
    }

    /// <summary>From this time of the journal's clock on, Unix time was ahead of it by the offset.</summary>
    private readonly record struct Period(long From, long Offset)
    {
        private const long Max = 1L << 48;

        public static Period Parse(string line) =>
            line.Split(' ') is [var from, var offset] && TryRead(from, out long start) && TryRead(offset, out long ahead)
                ? new Period(start, ahead)
                : throw new FormatException();

        private static bool TryRead(string text, out long number) =>
            long.TryParse(text, CultureInfo.InvariantCulture, out number) && number is > -Max and < Max;
    }
}
