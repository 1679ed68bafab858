using System.Collections.Concurrent;
using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>Remembers when each witness last had no room for a call of this client's key. Any thread may use it.</summary>
internal sealed class RoomRefusals(TimeProvider time)
{
    private readonly ConcurrentDictionary<WitnessIndex, (long AtMs, string Reason)> _latest = new(); // bound: the members so far

    public void Add(WitnessIndex witness, string reason) => _latest[witness] = (time.MonotonicMs, reason);

    /// <summary>Returns a reason if so many witnesses have refused within a time.</summary>
    public string? Within(long milliseconds, int witnesses)
    {
        long since = time.MonotonicMs - milliseconds;
        string[] reasons = [.. _latest.Where(one => one.Value.AtMs >= since).Select(one => one.Value.Reason)];
        return reasons.Length >= witnesses ? reasons[0] : null;
    }
}
