namespace Bft.Messaging;

/// <summary>The jobs of one sender that a member holds.</summary>
internal sealed class JobShare(string sender)
{
    public string Sender => sender;

    public int Open { get; set; }

    public DistantJobs Distant { get; } = new();
}

/// <summary>Divides a member's room for open and delayed jobs between their senders.</summary>
/// <remarks>
/// Each limit is a dynamic threshold: the room is a quarter above the limit, and a sender may hold four times what is
/// free. A lone sender thus reaches the limit, and leaves a fifth of it to the next. Each sender may always hold one job.
/// </remarks>
internal sealed class JobShares(QueueSettings settings)
{
    private const long Factor = 4;

    private readonly Dictionary<string, JobShare> _senders = new(StringComparer.Ordinal); // bound: the topic's senders
    private readonly Dictionary<StreamKey, JobShare> _streams = []; // bound: the topic's streams
    private readonly HashSet<JobShare> _withDistant = []; // bound: the topic's senders
    private int _distant;

    /// <summary>The open jobs of all senders.</summary>
    public int Open { get; private set; }

    public JobShare[] WithDistantJobs => [.. _withDistant];

    /// <summary>Returns null for a stream of which no job was read.</summary>
    public JobShare? Find(StreamKey stream) => _streams.GetValueOrDefault(stream);

    public JobShare Of(StreamKey stream)
    {
        if (Find(stream) is { } known)
        {
            return known;
        }

        string sender = settings.SenderOf(stream);
#if PLANTED
        sender = Crypto.Planted.Is("group-senders-share-one-limit") ? "" : sender;
#endif
        _senders.TryAdd(sender, new JobShare(sender));
        return _streams[stream] = _senders[sender];
    }

    public bool HasRoom(JobShare share) => MayOpen(share) && IsBelow(share.Distant.Count, _distant, settings.DelayedMax);

    public void CountOpen(JobShare share, int change)
    {
        share.Open += change;
        Open += change;
    }

    public void AddDistant(JobShare share, JobFacts job)
    {
        share.Distant.Add(job);
        _withDistant.Add(share);
        _distant++;
    }

    /// <summary>Removes and returns a sender's earliest delayed job, if it is due at a time and there is room to open it.</summary>
    public JobFacts? TryTakeDistant(JobShare share, long dueByMs)
    {
        if (!MayOpen(share) || share.Distant.TryTake(dueByMs) is not { } job)
        {
            return null;
        }

        _distant--;
        if (share.Distant.Count == 0)
        {
            _withDistant.Remove(share);
        }

        return job;
    }

    public void OnPurged(IReadOnlySet<StreamKey> streams)
    {
        ShrinkDistant(jobs => jobs.Remove(streams));
        foreach (StreamKey stream in streams)
        {
            _streams.Remove(stream);
        }
    }

    public void ClearDistant() => ShrinkDistant(jobs => jobs.Clear());

    private static bool IsBelow(int own, int all, int limit) => own == 0 || own < ((Factor + 1) * limit) - (Factor * all);

    private bool MayOpen(JobShare share) => IsBelow(share.Open, Open, settings.OpenMax);

    private void ShrinkDistant(Action<DistantJobs> shrink)
    {
        foreach (JobShare share in _withDistant)
        {
            shrink(share.Distant);
        }

        _withDistant.RemoveWhere(share => share.Distant.Count == 0);
        _distant = _withDistant.Sum(share => share.Distant.Count);
    }
}
