namespace Bft.Protocol.Model;

/// <summary>Lets a host sleep through the ticks in which its driver has nothing to do.</summary>
/// <remarks>
/// The rules count time in ticks. After each turn, the driver says at which tick it next has work, and the host sleeps
/// until then, but no longer than a second. When it wakes, also for an input, it first gives the driver the ticks that it
/// has slept through. Ticks that a slow or frozen host has missed beyond those are not made up for, so a stall does not
/// run out any timeout.
/// </remarks>
internal sealed class TickSchedule(int tickMs = TickSchedule.TickMs)
{
    public const int TickMs = 20;

    public const int SleepMaxMs = 1000;

    /// <summary>What a driver says when it waits for nothing that takes less than a second.</summary>
    public const int Idle = int.MaxValue;

    private long _lastMs = long.MinValue / 2;
    private int _ticks = 1;

    /// <summary>When the host must wake at the latest. The first tick is due at once.</summary>
    public long DueMs => _lastMs + ((long)_ticks * tickMs);

    public bool IsSleeping => _ticks > 1;

    /// <summary>Plans the next sleep. It ends with that many ticks after the last one that was taken.</summary>
    public void Plan(int ticksUntilDue) => _ticks = Math.Clamp(ticksUntilDue, 1, Math.Max(1, SleepMaxMs / tickMs));

    /// <summary>Returns the ticks that the driver must get now.</summary>
    /// <param name="nowMs">A monotonic clock.</param>
    public int Take(long nowMs)
    {
        int taken = (int)Math.Clamp((nowMs - _lastMs) / tickMs, 0, _ticks);
        _lastMs = taken == _ticks ? nowMs : _lastMs + ((long)taken * tickMs);
        _ticks = Math.Max(1, _ticks - taken);
        return taken;
    }
}
