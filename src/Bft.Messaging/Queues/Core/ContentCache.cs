namespace Bft.Messaging;

/// <summary>Keeps the content of open jobs within a limit. It drops the oldest first, and the host fetches that again.</summary>
internal sealed class ContentCache(long bytesMax)
{
    private readonly LinkedList<OpenJob> _jobs = []; // bound: bytesMax
    private long _bytes;

    /// <summary>Call it after the job's stage or content has changed. A job that is about to run keeps its content.</summary>
    public void Update(OpenJob job)
    {
        bool isPinned = job.Stage is Stage.Claimed or Stage.Running or Stage.Dying;
        if (job.Stage == Stage.Gone || (job.Facts.IsLarge && !isPinned))
        {
            job.Content = null;
        }

        if (isPinned || job.Content is null)
        {
            Remove(job);
        }
        else if (job.InCache is null)
        {
            (job.InCache, _bytes) = (_jobs.AddLast(job), _bytes + job.Facts.Bytes);
        }

        while (_bytes > bytesMax && _jobs.First?.Value is { } oldest)
        {
            Remove(oldest);
            oldest.Content = null;
        }
    }

    private void Remove(OpenJob job)
    {
        if (job.InCache is { } node)
        {
            _jobs.Remove(node);
            (job.InCache, _bytes) = (null, _bytes - job.Facts.Bytes);
        }
    }
}
