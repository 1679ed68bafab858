namespace Bft.Cli.Clusters;

/// <summary>Tells whether a batch is still on its way over a slow line, in which case a timeout is postponed.</summary>
/// <param name="limit">The timeout.</param>
internal sealed class BusyLine(TimeSpan limit)
{
    private const double BytesPerSecondMin = 16 * 1024;

    /// <summary>Uploads are counted in bursts, so a burst pays for a pause of up to this length.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(5);

    /// <summary>Faulty witnesses can send junk, so the timeout is not postponed for longer than this.</summary>
    private static readonly TimeSpan PostponementMax = TimeSpan.FromMinutes(2);

    private long _bytes;
    private TimeSpan _waited;
    private TimeSpan _paidUntil;

    /// <summary>A message went through, which explains the bytes so far.</summary>
    public void Restart(long bytes) => (_bytes, _waited, _paidUntil) = (bytes, TimeSpan.Zero, TimeSpan.Zero);

    /// <param name="waited">The time since the last message.</param>
    /// <param name="bytes">All bytes sent and received so far.</param>
    public bool IsBusy(TimeSpan waited, long bytes)
    {
        TimeSpan from = _paidUntil > _waited ? _paidUntil : _waited;
        TimeSpan paid = from + TimeSpan.FromSeconds((bytes - _bytes) / BytesPerSecondMin);
        TimeSpan most = waited + (limit < PauseMax ? limit : PauseMax);
        (_bytes, _waited, _paidUntil) = (bytes, waited, paid < most ? paid : most);
        return waited < _paidUntil && waited - limit < PostponementMax;
    }
}
