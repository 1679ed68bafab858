namespace Bft.Messaging;

/// <summary>A job's content that also keeps something in memory which it shares with other jobs.</summary>
internal interface ISharingContent
{
    (object Part, long Bytes)? Shared { get; }
}

/// <summary>Keeps the content of open jobs within a limit. It drops the oldest first, and the host fetches that again.</summary>
internal sealed class ContentCache(long bytesMax)
{
    private readonly LinkedList<OpenJob> _jobs = []; // bound: bytesMax
    private readonly Dictionary<object, int> _sharers = []; // bound: the same
    private long _bytes;

    /// <summary>Call it after the job's stage or content has changed. A job that is about to leave keeps its content.</summary>
    public void Update(OpenJob job)
    {
        if (job.Stage == Stage.Gone)
        {
            Drop(job);
        }
        else if (job.Stage == Stage.Needed)
        {
            Remove(job);
        }
        else if (job is { InCache: null, Content: not null })
        {
            job.InCache = _jobs.AddLast(job);
            Count(job, +1);
        }

        while (_bytes > bytesMax && _jobs.First?.Value is { } oldest)
        {
            Drop(oldest);
        }
    }

    public void Drop(OpenJob job)
    {
        Remove(job);
        job.Content = null;
    }

    private void Remove(OpenJob job)
    {
        if (job.InCache is { } node)
        {
            _jobs.Remove(node);
            job.InCache = null;
            Count(job, -1);
        }
    }

    private void Count(OpenJob job, int change)
    {
        _bytes += change * job.Facts.Bytes;
        if ((job.Content as ISharingContent)?.Shared is not var (part, bytes))
        {
            return;
        }

        int before = _sharers.GetValueOrDefault(part);
        _bytes += before == 0 || before + change == 0 ? change * bytes : 0;
        if (before + change == 0)
        {
            _sharers.Remove(part);
        }
        else
        {
            _sharers[part] = before + change;
        }
    }
}
