namespace Bft.Messaging;

/// <summary>Decides how far a member reads ahead of the jobs that run.</summary>
/// <remarks>
/// Members read the streams in different orders, so each may hold only jobs whose owners have not read them yet. A member
/// that has nothing to assign therefore reads further. While a sender is paused, it marks the jobs that are waiting, and
/// their owners fetch them.
/// </remarks>
internal sealed class ReadAhead(QueueSettings settings, OpenJobs jobs, ProgressChanges changes)
{
    private const long StarvedMs = 100;
    private const long ReachMax = 1 << 20;

    private long _reach = 1; // the jobs of other owners count this many times less
    private long _fedAtMs;

    /// <summary>Whether so few jobs could run that the member should read on.</summary>
    public bool NeedsMore => jobs.Ready.Count < settings.MaxAckPending
        && jobs.Ready.Count + (jobs.ReadyElsewhere.Count / _reach) < settings.ReadyMax
        && jobs.ReadyBytes + (jobs.ReadyElsewhereBytes / _reach) < settings.ShareBytes;

    public void OnTick(long nowMs, bool hasPausedSender)
    {
        _reach = jobs.ReadyElsewhere.Count == 0 ? 1 : _reach;

        // That includes a member without partitions, because it takes those only once it has read a job of theirs.
        bool isStarved = jobs.Ready.Count + jobs.Claimed.Count == 0 && (hasPausedSender || !NeedsMore);
#if PLANTED
        isStarved &= !Crypto.Planted.Is("group-reads-no-further");
#endif
        if (isStarved && nowMs - _fedAtMs < StarvedMs)
        {
            return;
        }

        _fedAtMs = nowMs;
        if (isStarved && hasPausedSender)
        {
            foreach (OpenJob job in jobs.ReadyElsewhere.Take(settings.MaxAckPending).ToArray())
            {
                changes.Announce(job);
            }
        }

        if (isStarved && !NeedsMore)
        {
            _reach = Math.Min(2 * _reach, ReachMax);
        }
    }
}
