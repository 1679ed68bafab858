namespace Bft.Messaging;

/// <summary>The open jobs that a leader has read, sorted by what each is waiting for.</summary>
/// <remarks>A job's stage follows from its mark, its key's other jobs and the time. <see cref="Update"/> alone sets it.</remarks>
internal sealed class OpenJobs(QueueSettings settings, TopicProgress progress, MemberClock clock)
{
    /// <summary>A delayed job becomes an open one this early, so that its content can be fetched with that of others.</summary>
    private const long SoonMs = 5000;

    private readonly JobMap<OpenJob> _jobs = new(); // bound: the shares, and the held jobs beyond them
    private readonly Dictionary<KeyHash, KeyQueue> _keys = []; // bound: the same
    private readonly SortedSet<OpenJob> _ready = new(OpenJob.ByOrder); // bound: the same
    private readonly SortedSet<OpenJob> _delayed = new(OpenJob.ByTime); // bound: the same
    private readonly SortedSet<OpenJob> _unfetched = new(OpenJob.ByOrder); // needed ones without content; bound: the same
    private readonly ContentCache _cache = new(settings.CacheBytesMax);
    private long _order;

    /// <summary>The jobs that could run and that no worker holds, in order.</summary>
    public SortedSet<OpenJob> Ready => _ready;

    /// <summary>The jobs that have not begun, apart from the distant ones.</summary>
    public IEnumerable<JobFacts> Unbegun => _jobs.Values.Where(job => !job.Mark.HasBegun).Select(job => job.Facts);

    public long ReadyBytes { get; private set; }

    /// <summary>The size of the jobs whose content is needed.</summary>
    public long NeededBytes { get; private set; }

    /// <summary>Whether the content of a job is needed and was not kept.</summary>
    public bool HasUnfetched => _unfetched.Count > 0;

    /// <summary>Counts the needed contents that were fetched.</summary>
    public long Contents { get; private set; }

    /// <summary>When the next delay ends, by the wall clock.</summary>
    public long NextDueMs => _delayed.Min?.TimeMs ?? SectionCodec.TimeMsMax;

    public JobShares Shares { get; } = new(settings);

    public JobCopies Copies { get; } = new(progress);

    public DueJobs Due { get; } = new(clock);

    /// <summary>A delayed job is opened early only while there is much room.</summary>
    private long OpenByMs => clock.WallMs + (Shares.Open < settings.OpenMax / 2 ? SoonMs : 0);

    public OpenJob? Find(JobId id) => _jobs.TryGet(id, out OpenJob? job) ? job : null;

    /// <summary>Returns the jobs that may be handed out soon, in about that order.</summary>
    public IEnumerable<OpenJob> Upcoming()
    {
        OpenJob[] first = [.. _unfetched.Concat(_ready).Take(settings.ReadyMax)];
        IEnumerable<OpenJob> soon = _delayed.TakeWhile(job => job.TimeMs <= clock.WallMs + SoonMs);
        return first.Concat(soon).Concat(Successors([.. first.Select(job => job.InQueue?.Next).OfType<LinkedListNode<OpenJob>>()]));
    }

    /// <summary>Returns the jobs that wait out a failure while others wait for them, oldest first.</summary>
    public IEnumerable<OpenJob> FailedBeforeOthers() =>
        _delayed.Where(job => job.InQueue is { Previous: null, Next: not null }).OrderBy(job => job.Id.At.Sequence);

    /// <summary>Adds a job that was read, or gives a known one its content again.</summary>
    public void Add(JobFacts facts, object? content)
    {
        if (Find(facts.Id) is { } known)
        {
            Attach(known, content);
        }
        else if (!progress.IsFinished(facts.Id))
        {
            // A job that an earlier leader has handed out is due, whatever this one's clock says.
            Mark? mark = progress.MarkOf(facts.Id);
            JobShare share = Shares.Of(facts.Id.Stream);
            if (mark is null && facts.DueMs > OpenByMs)
            {
                Shares.AddDistant(share, facts);
                return;
            }

            OpenJob job = new(facts, ++_order, share) { Content = content };
            job.Mark = mark ?? job.Mark;
            _jobs.Set(job.Id, job);
            Shares.CountOpen(share, +1);
            AwaitEarlierCopy(job);
            Update(job);
        }
    }

    /// <summary>The reading has come to this job, which was sent at that time.</summary>
    public void OnReadUpTo(JobFacts job, long sentMs)
    {
#if PLANTED
        sentMs = Crypto.Planted.Is("group-delayed-job-comes-late") ? 0 : sentMs;
#endif
        while (!Due.IsEmpty && Due.FirstBefore(job, Shares.Of(job.Id.Stream)) is { } first && first.TimeMs <= sentMs)
        {
            Update(first, hasPlace: true);
        }
    }

    /// <summary>The reading has passed all that was sent by that time.</summary>
    public void OnReadUpTo(long sentMs)
    {
        foreach (OpenJob job in Due.DueBy(sentMs))
        {
            Update(job, hasPlace: true);
        }
    }

    public void SetNeedsContent(JobId id, bool isNeeded)
    {
        if (Find(id) is { } job && job.NeedsContent != isNeeded)
        {
            job.NeedsContent = isNeeded;
            Update(job);
        }
    }

    /// <summary>Forgets a job's content, so that it is fetched again.</summary>
    public void Drop(OpenJob job)
    {
        Count(job, -1);
        _cache.Drop(job);
        Count(job, +1);
    }

    public void OnTick()
    {
        foreach (JobShare share in Shares.WithDistantJobs)
        {
            while (Shares.TryTakeDistant(share, OpenByMs) is { } next)
            {
                Add(next, content: null);
            }
        }

        while (_delayed.Min is { } due && due.TimeMs <= clock.WallMs)
        {
            Update(due);
        }
    }

    public void OnMarked(JobId id, Mark mark)
    {
        if (Find(id) is { } job)
        {
            // A job that has failed waits behind the others, or it could use up its deliveries before any of them runs.
            bool hasFailed = mark.Count > job.Mark.Count && mark.Suspicion == Suspicion.None;
            job.Mark = mark;
            Update(job, goesLast: hasFailed);
        }
    }

    public void OnFinished(JobRange range)
    {
        Copies.OnFinished(range);
        foreach (JobId id in _jobs.In(range))
        {
            Forget(id);
        }
    }

    /// <summary>Forgets a job, if it is known. It has no place in its key's order until it is added again.</summary>
    public void Forget(JobId id)
    {
        if (Find(id) is { } job)
        {
            job.IsFinished = true;
            Update(job);
        }
    }

    /// <summary>Forgets all jobs.</summary>
    public void Clear()
    {
        Shares.ClearDistant();
        Copies.Clear();
        foreach ((JobId id, _) in _jobs.Entries.ToArray())
        {
            Forget(id);
        }
    }

    /// <summary>Takes one job from each key in turn.</summary>
    private static IEnumerable<OpenJob> Successors(List<LinkedListNode<OpenJob>> next)
    {
        for (; next.Count > 0; next = [.. next.Select(node => node.Next).OfType<LinkedListNode<OpenJob>>().Where(IsUnneeded)])
        {
            foreach (LinkedListNode<OpenJob> node in next)
            {
                yield return node.Value;
            }
        }

        // A needed job has begun a walk of its own.
        static bool IsUnneeded(LinkedListNode<OpenJob> node) => node.Value.Stage != Stage.Needed;
    }

    private void Attach(OpenJob job, object? content)
    {
        if (job.Content is null && content is not null)
        {
            Contents += _unfetched.Remove(job) ? 1 : 0;
            job.Content = content;
            _cache.Update(job);
        }
    }

    /// <summary>Moves a job to the stage that it now has, and then the first job with its key.</summary>
    private void Update(OpenJob job, bool goesLast = false, bool hasPlace = false)
    {
        if (job.Stage == Stage.Gone)
        {
            return;
        }

        Stage before = job.Stage;
        Count(job, -1);
        if (!job.HasEntered && (hasPlace || MayEnter(job)))
        {
            Enter(job);
        }

        job.Stage = StageOf(job);
        if (goesLast || (before == Stage.Delayed && job.Stage == Stage.Ready))
        {
            job.Order = ++_order;
        }

        job.TimeMs = job.HasEntered ? job.Mark.DueMs : job.Facts.DueMs;
        _cache.Update(job);
        Count(job, +1);
        if (job.Stage == Stage.Gone)
        {
            Remove(job);
        }

        if (job.Queue?.Jobs.First?.Value is { } first && first != job)
        {
            Update(first);
        }
    }

    /// <summary>A delayed job is marked only as the first of its key, so a marked one need not wait for its place.</summary>
    private bool MayEnter(OpenJob job)
    {
        bool needsPlace = job.Facts is { DueMs: > 0, Key: not 0 };
#if PLANTED
        needsPlace &= !Crypto.Planted.Is("group-delayed-job-comes-early");
#endif
        return job.Mark is not { Count: 0, Version: 0 } || (job.Facts.DueMs <= clock.WallMs && !needsPlace);
    }

    private Stage StageOf(OpenJob job)
    {
        bool isNext = job.Queue is null || (job.Queue.Taken == 0 && job.InQueue!.Previous is null);
#if PLANTED
        isNext |= Crypto.Planted.Is("group-key-unguarded") && job.InQueue?.Previous is null;
#endif
        return job.IsFinished ? Stage.Gone
            : job.Mark.Holder != 0 ? (job.NeedsContent ? Stage.Needed : Stage.Held)
            : !job.HasEntered ? (job.Facts.DueMs > clock.WallMs ? Stage.Delayed : Stage.Due)
            : job.Mark.DueMs > clock.WallMs ? Stage.Delayed
            : isNext && job.EarlierCopy is null ? Stage.Ready
            : Stage.Blocked;
    }

    private SortedSet<OpenJob>? SetOf(OpenJob job) => job.Stage switch
    {
        Stage.Delayed => _delayed,
        Stage.Ready => _ready,
        Stage.Needed when job.Content is null => _unfetched,
        _ => null,
    };

    /// <summary>Adds the job to the set and the totals of its stage, or with −1 takes it out.</summary>
    private void Count(OpenJob job, int sign)
    {
        if (job.Stage == Stage.Due && sign > 0)
        {
            Due.Add(job);
        }
        else if (job.Stage == Stage.Due)
        {
            Due.Remove(job);
        }
        else if (sign > 0)
        {
            SetOf(job)?.Add(job);
        }
        else
        {
            SetOf(job)?.Remove(job);
        }

        ReadyBytes += job.Stage == Stage.Ready ? sign * job.Facts.Bytes : 0;
        NeededBytes += job.Stage == Stage.Needed ? sign * job.Facts.Bytes : 0;
        if (job.Queue is { } queue && job.Stage is Stage.Needed or Stage.Held)
        {
            queue.Taken += sign;
        }
    }

    /// <summary>A job with a key waits for its copy in that key's order. To wait twice could block two keys with each other.</summary>
    private void AwaitEarlierCopy(OpenJob job)
    {
        if (job.Facts.Key == 0 && Copies.EarlierOf(job.Id) is { } id && Find(id) is { LaterCopy: null } earlier)
        {
            job.EarlierCopy = earlier;
            earlier.LaterCopy = job;
        }
    }

    private void Enter(OpenJob job)
    {
        (job.HasEntered, job.Order) = (true, ++_order);
        if (job.Facts.Key != 0)
        {
            KeyHash key = new(job.Facts.Key);
            job.Queue = _keys.TryGetValue(key, out KeyQueue? known) ? known : _keys[key] = new KeyQueue();
            job.InQueue = job.Queue.Jobs.AddLast(job);
        }
    }

    private void Remove(OpenJob job)
    {
        Shares.CountOpen(job.Share, -1);
        _jobs.Remove(job.Id);
        job.Queue?.Jobs.Remove(job.InQueue!);
        if (job.Queue?.Jobs.Count == 0)
        {
            _keys.Remove(new KeyHash(job.Facts.Key));
        }

        if (job.LaterCopy is { } later)
        {
            later.EarlierCopy = null;
            Update(later);
        }
    }
}
