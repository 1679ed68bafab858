using System.Globalization;

namespace Bft.Gateway;

/// <summary>Numbers messages and saved values in one order, which goes on from run to run. Thread-safe after the load.</summary>
internal sealed class SerialNumbers
{
    private long _last;

    /// <summary>Returns a number that is higher than all before, and than all that were restored.</summary>
    public long Next() => Interlocked.Increment(ref _last);

    /// <summary>Reads a number from a key of the saved state.</summary>
    public long Restore(string key)
    {
        long number = long.Parse(key, CultureInfo.InvariantCulture);
        _last = Math.Max(_last, number);
        return number;
    }
}
