namespace Bft.Messaging;

/// <summary>Q5: the delayed jobs with a key whose time has come, while they wait for their places in their keys' orders.</summary>
/// <remarks>
/// The leader may not have read all that was sent before a job was due. The reading has come to the job's place when it meets a job with
/// the same key that was sent later, or when it passes an end of the topic that was found later. Without an order, one sender's jobs
/// say nothing of how far another's are read.
/// </remarks>
internal sealed class DueJobs(MemberClock clock)
{
    private readonly Dictionary<SenderKey, SortedSet<OpenJob>> _keys = []; // none is empty; bound: the open jobs
    private long _askedAtMs = long.MinValue / 2;

    public bool IsEmpty => _keys.Count == 0;

    /// <summary>Since when it waits for the topic's end, by the wall clock, or null.</summary>
    public long? EndWantedAtMs { get; set; }

    public void Add(OpenJob job)
    {
        SenderKey key = KeyOf(job.Facts, job.Share);
        if (!_keys.TryGetValue(key, out SortedSet<OpenJob>? jobs))
        {
            jobs = new SortedSet<OpenJob>(OpenJob.ByTime);
            _keys.Add(key, jobs);
        }

        jobs.Add(job);
    }

    public void Remove(OpenJob job)
    {
        SenderKey key = KeyOf(job.Facts, job.Share);
        _keys[key].Remove(job);
        if (_keys[key].Count == 0)
        {
            _keys.Remove(key);
        }
    }

    /// <summary>Returns the earliest job whose place another job can show, or null.</summary>
    public OpenJob? FirstBefore(JobFacts other, JobShare sender) => _keys.GetValueOrDefault(KeyOf(other, sender))?.Min;

    /// <summary>Returns the jobs that were due at a time, with the earliest first.</summary>
    public OpenJob[] DueBy(long timeMs) =>
        [.. _keys.Values.SelectMany(jobs => jobs.TakeWhile(job => job.TimeMs <= timeMs)).Order(OpenJob.ByTime)];

    /// <summary>Begins to wait for the topic's end, unless no job needs it or the last wait began too recently.</summary>
    public bool TryWantEnd(long pauseMs)
    {
        if (IsEmpty || EndWantedAtMs is not null || clock.NowMs - _askedAtMs < pauseMs)
        {
            return false;
        }

        _askedAtMs = clock.NowMs;
        EndWantedAtMs = clock.WallMs;
        return true;
    }

    private static SenderKey KeyOf(JobFacts job, JobShare sender) => new(job.IsOrdered ? null : sender, new KeyHash(job.Key));

    private readonly record struct SenderKey(JobShare? Sender, KeyHash Key);
}
