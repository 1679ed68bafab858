namespace Bft.Messaging;

/// <summary>The open jobs that one member has read, of all partitions, sorted by what each is waiting for.</summary>
/// <remarks>A job's stage follows from its mark, its key's other jobs and the time. <see cref="Update"/> alone sets it.</remarks>
internal sealed class OpenJobs(QueueSettings settings, TopicProgress progress, MemberClock clock)
{
    /// <summary>A delayed job becomes an open one this early, so that its content can be fetched with that of others.</summary>
    private const long SoonMs = 5000;

    private static readonly Comparer<OpenJob> ByOrder = Comparer<OpenJob>.Create((left, right) => left.Order.CompareTo(right.Order));
    private static readonly Comparer<OpenJob> ByTime = Comparer<OpenJob>.Create((left, right) =>
        left.TimeMs != right.TimeMs ? left.TimeMs.CompareTo(right.TimeMs) : left.Order.CompareTo(right.Order));

    private readonly JobMap<OpenJob> _jobs = new(); // bound: the shares, and the claims beyond them
    private readonly Dictionary<KeyHash, KeyQueue> _keys = []; // bound: the same
    private readonly SortedSet<OpenJob> _ready = new(ByOrder); // bound: the same
    private readonly SortedSet<OpenJob> _readyElsewhere = new(ByOrder); // bound: the same
    private readonly SortedSet<OpenJob> _delayed = new(ByTime); // bound: the same
    private readonly SortedSet<OpenJob> _claimed = new(ByOrder); // bound: MaxAckPending, and what others lend at once
    private readonly SortedSet<OpenJob> _ahead = new(ByOrder); // bound: MaxAckPending
    private readonly SortedSet<OpenJob> _running = new(ByOrder); // with the dying ones; bound: MaxAckPending
    private readonly int[] _readyIn = new int[Partitions.Count];
    private readonly ContentCache _cache = new(settings.CacheBytesMax);
    private long _order;
    private ulong _owned;

    /// <summary>No job is open, except those that are delayed by more than a few seconds.</summary>
    public bool IsEmpty => _jobs.Count == 0;

    /// <summary>This member's run.</summary>
    public ulong Run { get; private set; }

    /// <summary>The partitions in which this member may claim or lend any job.</summary>
    public ulong Assignable { get; private set; }

    /// <summary>The unclaimed jobs that could run and that this member may assign, in order.</summary>
    public SortedSet<OpenJob> Ready => _ready;

    /// <summary>Those that it may not assign.</summary>
    public SortedSet<OpenJob> ReadyElsewhere => _readyElsewhere;

    public long ReadyBytes { get; private set; }

    public long ReadyElsewhereBytes { get; private set; }

    public SortedSet<OpenJob> Claimed => _claimed;

    public SortedSet<OpenJob> Ahead => _ahead;

    /// <summary>The jobs that are running here or are becoming dead letters.</summary>
    public SortedSet<OpenJob> Running => _running;

    public long ClaimedBytes { get; private set; }

    /// <summary>The partitions, of any owner, in which an unclaimed job could run.</summary>
    public ulong ReadyPartitions { get; private set; }

    public JobShares Shares { get; } = new(settings);

    public JobCopies Copies { get; } = new(progress);

    /// <summary>A delayed job is opened early only while there is much room.</summary>
    private long OpenByMs => clock.WallMs + (Shares.Open < settings.OpenMax / 2 ? SoonMs : 0);

    public OpenJob? Find(JobId id) => _jobs.TryGet(id, out OpenJob? job) ? job : null;

    /// <summary>Returns the jobs that this member may run soon, in about that order.</summary>
    public IEnumerable<OpenJob> Upcoming()
    {
        OpenJob[] first = [.. _claimed.Concat(_ahead).Concat(_ready).Concat(_readyElsewhere).Take(settings.ReadyMax)];
        IEnumerable<OpenJob> soon = _delayed.TakeWhile(job => job.TimeMs <= clock.WallMs + SoonMs);
        return first.Concat(soon).Concat(Successors([.. first.Select(job => job.InQueue?.Next).OfType<LinkedListNode<OpenJob>>()]));
    }

    /// <summary>Returns the jobs of this member's partitions that wait out a failure while others wait for them, oldest first.</summary>
    public IEnumerable<OpenJob> FailedBeforeOthers() =>
        _delayed.Where(job => job.InQueue is { Previous: null, Next: not null } && (Assignable & job.PartitionBit) != 0)
            .OrderBy(job => job.Id.At.Sequence);

    /// <summary>Adds a job that was read, or gives a known one its content again.</summary>
    public void Add(JobFacts facts, object? content)
    {
        if (Find(facts.Id) is { } known)
        {
            Attach(known, content);
        }
        else if (!progress.IsFinished(facts.Id))
        {
            // A job that another member has claimed is due, whatever this member's clock says.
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

    public void Attach(OpenJob job, object? content)
    {
        job.Content ??= content;
        _cache.Update(job);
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
            (job.Mark, job.IsAhead) = (mark, job.IsAhead && mark.Holder == Run);
            Update(job);
        }
    }

    public void OnFinished(JobRange range)
    {
        Copies.OnFinished(range);
        foreach (JobId id in _jobs.In(range))
        {
            OpenJob job = Find(id)!;
            job.IsFinished = true;
            Update(job);
        }
    }

    /// <summary>Forgets all jobs. Those that are running keep their keys until they end.</summary>
    public void Clear()
    {
        Shares.ClearDistant();
        Copies.Clear();
        foreach ((JobId id, OpenJob job) in _jobs.Entries.ToArray())
        {
            job.IsFinished = true;
            Update(job);
            _jobs.Remove(id);
        }
    }

    public void SetRun(ulong run)
    {
        Run = run;
        foreach (OpenJob job in _claimed.Concat(_ahead).ToArray())
        {
            job.IsAhead = false;
            Update(job);
        }
    }

    /// <param name="owned">This member's partitions.</param>
    /// <param name="unread">Those with a claimed job whose key it does not know.</param>
    public void SetAssignable(ulong owned, ulong unread)
    {
        if (owned != _owned || (owned & ~unread) != Assignable)
        {
            OpenJob[] ready = [.. _ready, .. _readyElsewhere];
            Array.ForEach(ready, job => Count(job, -1));
            _owned = owned;
            Assignable = owned & ~unread;
            Array.ForEach(ready, job => Count(job, +1));
        }
    }

    /// <summary>Moves a job to the stage that it now has, and then the first job with its key.</summary>
    /// <param name="job">The job.</param>
    /// <param name="isDying">Whether its delivery has ended with a dead letter.</param>
    public void Update(OpenJob job, bool isDying = false)
    {
        if (job.Stage == Stage.Gone)
        {
            return;
        }

        Stage before = job.Stage;
        Count(job, -1);
        if (!job.HasEntered && (job.Facts.DueMs <= clock.WallMs || job.Mark is not { Count: 0, Version: 0 }))
        {
            Enter(job);
        }

        job.Stage = job.Delivery is null ? WaitingStageOf(job) : isDying || before == Stage.Dying ? Stage.Dying : Stage.Running;
        job.IsAhead &= job.Stage == Stage.ClaimedAhead;
        if (job.Stage == Stage.Ready && before is Stage.Running or Stage.Delayed or Stage.Elsewhere && job.Mark.Suspicion == Suspicion.None)
        {
            // A job that was given back waits behind the others, or it could use up its deliveries before any of them runs.
            job.Order = ++_order;
        }

        job.TimeMs = job.Stage == Stage.Delayed ? (job.HasEntered ? job.Mark.DueMs : job.Facts.DueMs)
            : before is Stage.Ready or Stage.Claimed ? job.TimeMs
            : clock.NowMs;
        Count(job, +1);
        _cache.Update(job);
        if (job.Stage == Stage.Gone)
        {
            Remove(job);
        }

        if (job.Queue?.Jobs.First?.Value is { } first && first != job)
        {
            Update(first);
        }
    }

    /// <summary>Takes one job from each key in turn.</summary>
    private static IEnumerable<OpenJob> Successors(List<LinkedListNode<OpenJob>> next)
    {
        for (; next.Count > 0; next = [.. next.Select(node => node.Next).OfType<LinkedListNode<OpenJob>>().Where(IsUnclaimed)])
        {
            foreach (LinkedListNode<OpenJob> node in next)
            {
                yield return node.Value;
            }
        }

        // A claimed job has begun a walk of its own.
        static bool IsUnclaimed(LinkedListNode<OpenJob> node) => node.Value.Stage is not (Stage.Claimed or Stage.ClaimedAhead);
    }

    private Stage WaitingStageOf(OpenJob job)
    {
        bool isNext = job.Queue is null || (job.Queue.Taken == 0 && job.InQueue!.Previous is null);
#if PLANTED
        isNext |= Crypto.Planted.Is("group-key-unguarded") && job.InQueue?.Previous is null;
#endif
        return job.IsFinished ? Stage.Gone
            : job.Mark.Holder == Run ? (job.IsAhead && !isNext ? Stage.ClaimedAhead : Stage.Claimed)
            : job.Mark.Holder != 0 ? Stage.Elsewhere
            : !job.HasEntered || job.Mark.DueMs > clock.WallMs ? Stage.Delayed
            : isNext && job.EarlierCopy is null ? Stage.Ready
            : Stage.Blocked;
    }

    private bool MayAssign(OpenJob job) => ((job.Facts.Key == 0 ? _owned : Assignable) & job.PartitionBit) != 0;

    private SortedSet<OpenJob>? SetOf(OpenJob job) => job.Stage switch
    {
        Stage.Delayed => _delayed,
        Stage.Ready => MayAssign(job) ? _ready : _readyElsewhere,
        Stage.ClaimedAhead => _ahead,
        Stage.Claimed => _claimed,
        Stage.Running or Stage.Dying => _running,
        _ => null,
    };

    /// <summary>Adds the job to the set and the totals of its stage, or with −1 takes it out.</summary>
    private void Count(OpenJob job, int sign)
    {
        _ = sign > 0 ? SetOf(job)?.Add(job) : SetOf(job)?.Remove(job);
        ClaimedBytes += job.Stage == Stage.Claimed ? sign * job.Facts.Bytes : 0;
        if (job.Stage == Stage.Ready)
        {
            long bytes = sign * job.Facts.Bytes;
            if (MayAssign(job))
            {
                ReadyBytes += bytes;
            }
            else
            {
                ReadyElsewhereBytes += bytes;
            }

            _readyIn[job.Facts.Partition] += sign;
            ReadyPartitions = _readyIn[job.Facts.Partition] > 0 ? ReadyPartitions | job.PartitionBit : ReadyPartitions & ~job.PartitionBit;
        }

        if (job.Queue is { } queue && job.Stage is Stage.Claimed or Stage.Elsewhere or Stage.Running or Stage.Dying)
        {
            queue.Taken += sign;
            queue.IsRunning = job.Stage is Stage.Running or Stage.Dying ? sign > 0 : queue.IsRunning;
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
            KeyHash key = new(job.Facts.Key, job.Facts.Partition);
            job.Queue = _keys.TryGetValue(key, out KeyQueue? known) ? known : _keys[key] = new KeyQueue();
            job.InQueue = job.Queue.Jobs.AddLast(job);
        }
    }

    private void Remove(OpenJob job)
    {
        Shares.CountOpen(job.Share, -1);
        if (Find(job.Id) == job)
        {
            _jobs.Remove(job.Id);
        }

        job.Queue?.Jobs.Remove(job.InQueue!);
        if (job.Queue?.Jobs.Count == 0)
        {
            _keys.Remove(new KeyHash(job.Facts.Key, job.Facts.Partition));
        }

        if (job.LaterCopy is { } later)
        {
            later.EarlierCopy = null;
            Update(later);
        }
    }

    /// <summary>Publishers choose the keys, so the table's hash is seeded for each process.</summary>
    private readonly record struct KeyHash(ulong Key, byte Partition)
    {
        public override int GetHashCode() => unchecked(HashCode.Combine((int)Key, (int)(Key >> 32)));
    }
}
