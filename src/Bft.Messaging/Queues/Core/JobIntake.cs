namespace Bft.Messaging;

/// <summary>A job whose content the host must fetch again.</summary>
/// <param name="Id">The job.</param>
/// <param name="Origin">For a retried dead letter, where the job itself is.</param>
internal readonly record struct WantedJob(JobId Id, Origin? Origin);

/// <summary>Tells the host where to read the topic of the jobs, and takes what it has read.</summary>
/// <remarks>
/// The host reads each stream in order. Beside that, it fetches single jobs whose content was not kept. A sender that has
/// used up its share is paused: all its further messages are passed over, and are read again when it has room.
/// </remarks>
internal sealed class JobIntake(QueueSettings settings, TopicProgress progress, OpenJobs jobs, ProgressChanges changes)
{
    /// <summary>A failed job that retention has deleted must not hold up its key, and only a fetch shows the deletion.</summary>
    private const long ProbeEveryMs = 10_000;

    private const int ProbesMax = 16;

    /// <summary>Reading again costs a new subscription, so it happens at most this often.</summary>
    private const long PauseMs = 500;

    private readonly ReadAhead _readAhead = new(settings, jobs, changes);
    private readonly Dictionary<StreamKey, Offset> _read = []; // bound: the topic's streams
    private readonly HashSet<JobId> _retried = []; // dead letters that were retried and are not fetched yet; bound: their marks
    private readonly HashSet<JobId> _awaited = []; // claims that this member must read before it can go on; bound: the claims
    private readonly Dictionary<JobId, JobRange> _deletedElsewhere = []; // unread jobs that another member holds; bound: the claims
    private readonly HashSet<JobShare> _paused = []; // bound: the topic's senders
    private long _pausedAtMs;
    private bool _hasUnreadMarks;
    private WantedJob[] _probes = [];
    private long _probedAtMs;

    /// <summary>Changes whenever the host must begin to read again from <see cref="PositionIn"/>. It is 0 at first.</summary>
    public int Reading { get; private set; }

    /// <summary>Changes whenever a fetch that is on its way must be dropped. It is 0 before the reading begins.</summary>
    public int Fetching { get; private set; }

    public HeldParts Parts { get; } = new(progress, changes);

    public JobSubjects Subjects { get; } = new(settings.Subjects, changes);

    /// <summary>R12: the first open jobs that were found to be gone, unless gaps are allowed. The host must then stop.</summary>
    public JobRange? Gap { get; private set; }

    /// <summary>Whether the host should pass on the next message.</summary>
    public bool HasRoom => _readAhead.NeedsMore || _awaited.Count > 0;

    /// <summary>One of the senders that have used up their shares, or null.</summary>
    public string? PausedSender => _paused.FirstOrDefault()?.Sender;

    private bool HasPausedSender => _paused.Count > 0;

    public void OnTick(long nowMs)
    {
        _readAhead.OnTick(nowMs, HasPausedSender);
        Resume(nowMs);
        if (nowMs - _probedAtMs >= ProbeEveryMs)
        {
            _probedAtMs = nowMs;
            _probes = [.. jobs.FailedBeforeOthers().Take(ProbesMax).Select(job => new WantedJob(job.Id, job.Mark.Origin))];
        }

        foreach ((JobId id, JobRange range) in _deletedElsewhere.Where(job => !IsHeldElsewhere(job.Key)).ToArray())
        {
            _deletedElsewhere.Remove(id);
            OnDeleted(range);
        }
    }

    /// <summary>Returns the first offset of a stream that is neither read nor finished.</summary>
    public Offset PositionIn(StreamKey stream) => progress.SkipFinished(new JobId(stream, _read.GetValueOrDefault(stream)));

    /// <summary>Tells whether the host may leave out the rest of a stream until <see cref="Reading"/> changes.</summary>
    public bool IsPaused(StreamKey stream) => HasPausedSender && jobs.Shares.Find(stream) is { } share && _paused.Contains(share);

    /// <summary>Returns true if the message is finished, has another subject or a paused sender, so that the host goes on.</summary>
    /// <param name="message">The next message of a stream.</param>
    /// <param name="partition">Its partition.</param>
    /// <param name="subject">Its subject, or null for a part that shares the fate of its large job.</param>
    public bool TryPass(JobRange message, int partition, string? subject)
    {
        JobShare share = jobs.Shares.Of(message.Stream);
        if (_paused.Contains(share))
        {
            return true;
        }

        bool isTaken = subject is null || Subjects.Takes(subject);
        bool isFinished = progress.IsFinished(new JobId(message.Stream, message.From));
        if (!isTaken && !isFinished && Subjects.TryLeaveOpen(message))
        {
            Advance(message);
            return true;
        }

        if (!isTaken || isFinished)
        {
            OnNoJob(message, partition);
            return true;
        }

        if (jobs.Shares.HasRoom(share))
        {
            return false;
        }

        _paused.Add(share);
        return true;
    }

    /// <summary>The reading has passed a message that needs no handler, such as a part of a large one.</summary>
    public void OnNoJob(JobRange message, int partition)
    {
        Advance(message);
        if (!progress.IsFinished(new JobId(message.Stream, message.From)))
        {
            // Every member reads it, and one record is enough.
            changes.Finish(message, isNews: (jobs.Assignable & Partitions.Bit(partition)) != 0);
        }
    }

    /// <inheritdoc cref="HeldParts.OnPart"/>
    public void OnHeldPart(string name, JobRange part, long nowMs)
    {
        Advance(part);
        Parts.OnPart(name, part, nowMs);
    }

    /// <param name="job">The next job of a stream.</param>
    /// <param name="content">Its content, or null for a large job.</param>
    /// <param name="earlier">The last earlier job of its publisher with the same id and payload, if the host knows one.</param>
    public void OnRead(JobFacts job, object? content, EarlierCopy? earlier = null)
    {
        Advance(job.Id.Range(job.EndsBatch));
        OnFetched(earlier is { } copy ? jobs.Copies.Add(job, copy) : job, content);
    }

    /// <summary>Takes a job that <see cref="Wanted"/> has named, with its content, or null for a large job.</summary>
    public void OnFetched(JobFacts job, object? content)
    {
        _awaited.Remove(job.Id);
        _retried.Remove(job.Id);
        jobs.Add(job, content);
    }

    /// <summary>The parts of a large job are collected.</summary>
    public void OnCollected(OpenJob job, object content) => jobs.Attach(job, content);

    /// <summary>What <see cref="Wanted"/> has named is a message that needs no handler.</summary>
    public void OnFetchedNoJob(JobId id)
    {
        _awaited.Remove(id);
        _retried.Remove(id);
        changes.FinishUnhandled(id.Range(endsBatch: false));
    }

    /// <summary>These jobs are deleted, lost or withheld. Returns true if one of them may not have been finished.</summary>
    /// <remarks>A job that another member holds is left to that member until it gives the job up, so the job keeps its key.</remarks>
    public bool OnDeleted(JobRange range)
    {
        JobId first = new(range.Stream, range.From);
        _awaited.Remove(first);
        _retried.Remove(first);
        if (!(progress.SkipFinished(first) < range.To) || progress.IsPurged(range.Stream))
        {
            return false;
        }

        Offset from = range.From;
        IEnumerable<JobId> held = progress.Claimed.Where(id => id.Stream == range.Stream && !(id.At < range.From) && id.At < range.To);
        foreach (JobId id in held.Where(IsHeldElsewhere).Order(JobId.Order).ToArray())
        {
            PassOver(range with { From = from, To = id.At });
            _awaited.Remove(id);

            // Only its holder knows whether the job ends its batch, so the rest of that is no gap yet.
            JobRange left = id.Range(endsBatch: !settings.AllowsGaps);
            from = left.To < range.To ? left.To : range.To;
            _deletedElsewhere[id] = left with { To = from };
        }

        PassOver(range with { From = from });
        return true;
    }

    /// <summary>Returns the jobs to fetch now. If one is needed, others that will be needed soon are listed with it.</summary>
    /// <remarks>The host passes on the jobs of each stream in the order of their offsets.</remarks>
    public IReadOnlyList<WantedJob> Wanted()
    {
        if (_probes is [_, ..] probes)
        {
            _probes = [];
            return probes;
        }

        if (_awaited.Count == 0 && _retried.Count == 0 && !(_hasUnreadMarks && HasPausedSender) && !jobs.Claimed.Any(LacksContent))
        {
            return [];
        }

        _retried.RemoveWhere(progress.IsFinished);
        IEnumerable<JobId> unknown = (HasPausedSender ? UnreadMarks() : []).Concat(_awaited.Where(IsOutOfReach))
            .Concat(_retried.Take(_readAhead.NeedsMore ? settings.MaxAckPending : 0)
                .Where(letter => jobs.Shares.HasRoom(jobs.Shares.Of(letter.Stream))));
        List<WantedJob> wanted = [.. unknown.Distinct().Select(id => new WantedJob(id, progress.MarkOf(id)?.Origin))];
        if (jobs.Claimed.Any(LacksContent))
        {
            long bytes = 0;
            wanted.AddRange(jobs.Upcoming().Take(4 * settings.ReadyMax).Where(LacksContent).Distinct()
                .TakeWhile(job => (bytes += job.Facts.Bytes) - job.Facts.Bytes < settings.ShareBytes)
                .Select(job => new WantedJob(job.Id, job.Mark.Origin)));
        }

        return wanted;
    }

    /// <summary>Returns the claimed large jobs whose parts the host must collect.</summary>
    public IEnumerable<OpenJob> WantedLarge() => jobs.Claimed.Where(job => job is { Facts.IsLarge: true, Content: null });

    /// <summary>Begins the reading, or begins it again after a reset.</summary>
    public void Begin()
    {
        Fetching++;
        Parts.Clear();
        Subjects.Clear();
        _paused.Clear();
        _read.Clear();
        _awaited.Clear();
        _retried.Clear();
        _deletedElsewhere.Clear();
        _retried.UnionWith(progress.Marks.Where(job => job.Value.Origin is not null).Select(job => job.Id));
        (Reading, _hasUnreadMarks, _probes) = (Reading + 1, true, []);
    }

    public void OnPurged(IReadOnlySet<StreamKey> streams)
    {
        streams.ToList().ForEach(stream => _read.Remove(stream));
        foreach (JobId id in _deletedElsewhere.Keys.Where(id => streams.Contains(id.Stream)).ToArray())
        {
            _deletedElsewhere.Remove(id);
        }

        _probes = [];
    }

    public void OnMarked(JobId id, Mark mark)
    {
        if (Reading > 0 && jobs.Find(id) is null)
        {
            _ = mark.Origin is null ? _hasUnreadMarks = true : _retried.Add(id);
        }
    }

    public void Await(IEnumerable<JobId> claims)
    {
        _awaited.Clear();
        _awaited.UnionWith(claims.Where(id => !_deletedElsewhere.ContainsKey(id)));
    }

    private static bool LacksContent(OpenJob job) => job is { Content: null, Facts.IsLarge: false };

    private void Resume(long nowMs)
    {
        if (!HasPausedSender)
        {
            _pausedAtMs = nowMs;
        }
        else if (nowMs - _pausedAtMs >= PauseMs && _paused.RemoveWhere(jobs.Shares.HasRoom) > 0)
        {
            _pausedAtMs = nowMs;
            Reading++;
        }
    }

    /// <summary>A member that cannot read on fetches the jobs that others have marked, because they may be waiting for it.</summary>
    /// <remarks>Each open job before a marked one with its key is marked too, so taking all in order keeps the keys' order.</remarks>
    private JobId[] UnreadMarks()
    {
        JobId[] unread = !_hasUnreadMarks ? [] : [.. progress.Marks
            .Where(job => job.Value.Origin is null && jobs.Find(job.Id) is null && !_deletedElsewhere.ContainsKey(job.Id))
            .Select(job => job.Id).Take(settings.ReadyMax)];
        _hasUnreadMarks = unread.Length > 0;
        return unread;
    }

    /// <summary>Tells whether the reading will not bring the job: it is a dead letter, or was passed as a delayed one.</summary>
    private bool IsOutOfReach(JobId id) =>
        progress.MarkOf(id) is { } mark && (mark.Origin is not null || id.At < _read.GetValueOrDefault(id.Stream));

    private bool IsHeldElsewhere(JobId id) =>
#if PLANTED
        !Crypto.Planted.Is("group-deletion-frees-key") &&
#endif
        progress.MarkOf(id) is { Holder: not 0 } mark && mark.Holder != jobs.Run;

    private void PassOver(JobRange range)
    {
        if (!(range.From < range.To) || !progress.OpenIn(range).Any())
        {
            return;
        }

        bool isAllowed = settings.AllowsGaps;
#if PLANTED
        isAllowed |= Crypto.Planted.Is("group-passes-deleted-jobs");
#endif
        if (isAllowed)
        {
            changes.FinishUnhandled(range);
        }
        else
        {
            Gap ??= progress.OpenIn(range).First();
        }
    }

    private void Advance(JobRange message) => _read[message.Stream] = Offset.Max(_read.GetValueOrDefault(message.Stream), message.To);
}
