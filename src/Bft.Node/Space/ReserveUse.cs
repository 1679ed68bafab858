namespace Bft.Node;

/// <summary>An organisation's admins, or its groups and gateways. Keys without an organisation count as one.</summary>
internal readonly record struct ReserveUser(string? Organisation, bool IsAdmin);

/// <summary>S5: counts how much more each party keeps than when the counting began. Thread-safe.</summary>
/// <remarks>
/// A write counts in full at once. The next measurement replaces that with what a compaction would leave, so a worker that
/// only replaces its records can go on.
/// </remarks>
internal sealed class ReserveUse
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ReserveUser, long> _taken = []; // bound: twice the organisations
    private Dictionary<ReserveUser, long>? _least; // the same

    public long TotalBytes
    {
        get
        {
            lock (_lock)
            {
                return _taken.Values.Sum();
            }
        }
    }

    public long BytesOf(ReserveUser user)
    {
        lock (_lock)
        {
            return _taken.GetValueOrDefault(user);
        }
    }

    public void OnWritten(ReserveUser user, long bytes)
    {
        lock (_lock)
        {
            _taken[user] = _taken.GetValueOrDefault(user) + bytes;
        }
    }

    /// <summary>Deleting older data earns nothing, because that space may be too scattered to be freed.</summary>
    public void OnMeasured(Dictionary<ReserveUser, long> kept)
    {
        lock (_lock)
        {
            _least = _least?.ToDictionary(one => one.Key, one => Math.Min(one.Value, kept.GetValueOrDefault(one.Key))) ?? kept;
            _taken.Clear();
            foreach ((ReserveUser user, long bytes) in kept)
            {
                _taken[user] = bytes - _least.GetValueOrDefault(user);
            }
        }
    }
}
