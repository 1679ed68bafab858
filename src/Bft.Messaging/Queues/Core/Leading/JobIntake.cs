namespace Bft.Messaging;

/// <summary>A job whose content the host must fetch again.</summary>
/// <param name="Id">The job.</param>
/// <param name="Origin">For a retried dead letter, where the job itself is.</param>
internal readonly record struct WantedJob(JobId Id, Origin? Origin);

/// <summary>Tells the host where to read the topic of the jobs, and takes what it has read.</summary>
/// <remarks>
/// The host reads each stream in order. Beside that, it fetches single jobs whose content was not kept. A sender that has
/// used up its share is paused: all its further messages are passed over, and are read again when it has room. In an
/// ordered topic no job may pass them, so the whole reading waits instead.
/// </remarks>
internal sealed class JobIntake(
    QueueSettings settings, TopicProgress progress, OpenJobs jobs, ProgressChanges changes, Assignments assignments, Workers workers)
{
    /// <summary>A failed job that retention has deleted must not hold up its key, and only a fetch shows the deletion.</summary>
    private const long ProbeEveryMs = 10_000;

    private const int ProbesMax = 16;

    /// <summary>Reading again costs a new subscription, so it happens at most this often.</summary>
    private const long PauseMs = 500;

    private readonly Dictionary<StreamKey, Offset> _read = []; // bound: the topic's streams
    private readonly HashSet<JobId> _retried = []; // dead letters that were retried and are not fetched yet; bound: their marks
    private readonly HashSet<JobId> _awaited = []; // held jobs that are not read yet; bound: their marks
    private readonly Dictionary<JobId, JobRange> _deletedAtWorkers = []; // deleted jobs that a worker holds; bound: their marks
    private readonly HashSet<JobShare> _paused = []; // bound: the topic's senders
    private readonly Dictionary<StreamKey, RangeSet> _lost = []; // the gaps; bound: the open jobs and the topic's streams
    private JobShare? _nextInOrder; // the share of the next message, if the reading has had to wait for it
    private long _pausedAtMs;
    private WantedJob[] _probes = [];
    private long _probedAtMs;

    /// <summary>Changes whenever the host must begin to read again from <see cref="PositionIn"/>. It is 0 at first.</summary>
    public int Reading { get; private set; }

    /// <summary>Changes whenever a fetch that is on its way must be dropped. It is 0 before the reading begins.</summary>
    public int Fetching { get; private set; }

    /// <summary>The window with which the host must look for duplicates in this reading.</summary>
    public int DuplicateWindow { get; private set; }

    /// <summary>If it is set, the host finds the topic's end before this reading, and calls <see cref="OnEndReached"/> there.</summary>
    public long? EndWantedAtMs => jobs.Due.EndWantedAtMs;

    /// <summary>The streams that this reading has met.</summary>
    public IEnumerable<StreamKey> Streams => _read.Keys;

    public HeldParts Parts { get; } = new(progress, changes);

    public JobSubjects Subjects { get; } = new(settings.Subjects, changes);

    /// <summary>R12: the first open jobs that were found to be gone, unless gaps are allowed. The host then reads no further.</summary>
    public JobRange? Gap { get; private set; }

    /// <summary>Whether the host should pass on the next message.</summary>
    public bool HasRoom => Gap is null && !AwaitsShare && (NeedsMore || AwaitsHeldJobs);

    /// <summary>Whether the reading must begin again, for a new worker's window of duplicates or because the gap was accepted.</summary>
    public bool IsOutdated => Reading > 0 && (workers.DuplicateWindow > DuplicateWindow || (Gap is { } gap && !HasOpenJobs(gap)));

    /// <summary>A new leader must first read the jobs that workers hold, because it does not know their keys before.</summary>
    public bool AwaitsHeldJobs => _awaited.Count > 0;

    /// <summary>Whether a job that a worker has begun was deleted before this leader could read its key.</summary>
    public bool HasUnknownKeys => _deletedAtWorkers.Count > 0 && _deletedAtWorkers.Keys.Any(id => jobs.Find(id) is null);

    /// <summary>One of the senders that have used up their shares, or null.</summary>
    public string? PausedSender => (AwaitsShare ? _nextInOrder : _paused.FirstOrDefault())?.Sender;

    private bool HasPausedSender => _paused.Count > 0;

    private bool AwaitsShare => _nextInOrder is not null && !jobs.Shares.HasRoom(_nextInOrder);

    /// <summary>Whether so few jobs could run that the leader should read on.</summary>
    private bool NeedsMore => jobs.ReadyBytes < settings.ShareBytes
        && jobs.Ready.Count < Math.Min(settings.ReadyMax, Math.Max(settings.MaxAckPending, workers.Wanted));

    public void OnTick(long nowMs)
    {
        Resume(nowMs);
        if (nowMs - _probedAtMs >= ProbeEveryMs)
        {
            _probedAtMs = nowMs;
            _probes = [.. jobs.FailedBeforeOthers().Where(job => !IsLost(job.Id)).Take(ProbesMax).Select(job => new WantedJob(job.Id, job.Mark.Origin))];
        }

        foreach ((JobId id, JobRange range) in _deletedAtWorkers.Where(job => !IsAtWorker(job.Key)).ToArray())
        {
            OnDeleted(range);
            if (!HasOpenJobs(range))
            {
                _deletedAtWorkers.Remove(id);
            }
        }
    }

    /// <summary>Asks for the topic's end if delayed jobs wait for their places, or lets them run if the reading cannot get there.</summary>
    public void ReviewDueJobs()
    {
        if (Gap is not null || AwaitsShare)
        {
            jobs.OnReadUpTo(long.MaxValue);
        }
        else if (jobs.Due.TryWantEnd(PauseMs))
        {
            Reading++;
        }
    }

    public void OnEndReached()
    {
        if (EndWantedAtMs is { } wantedAtMs)
        {
            jobs.Due.EndWantedAtMs = null;
            jobs.OnReadUpTo(wantedAtMs);
        }
    }

    /// <summary>Returns the first offset of a stream that is neither read nor finished.</summary>
    public Offset PositionIn(StreamKey stream) => progress.SkipFinished(new JobId(stream, _read.GetValueOrDefault(stream)));

    /// <summary>Tells whether the host may leave out the rest of a stream until <see cref="Reading"/> changes.</summary>
    public bool IsPaused(StreamKey stream) => HasPausedSender && jobs.Shares.Find(stream) is { } share && _paused.Contains(share);

    /// <summary>Tells whether a job is in a gap, and its content was not kept.</summary>
    public bool IsLost(JobId id) =>
        _lost.TryGetValue(id.Stream, out RangeSet? gaps) && gaps.Skip(id.At) != id.At && jobs.Find(id)?.Content is null;

    /// <summary>Returns true if the message is finished, has another subject or a paused sender, so that the host goes on.</summary>
    /// <param name="message">The next message of a stream.</param>
    /// <param name="subject">Its subject, or null for a part that shares the fate of its large job.</param>
    /// <param name="isOrdered">Whether it has a position in its topic's order.</param>
    public bool TryPass(JobRange message, string? subject, bool isOrdered = false)
    {
        _nextInOrder = null;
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
            OnNoJob(message);
            return true;
        }

        if (jobs.Shares.HasRoom(share))
        {
            return false;
        }

        if (isOrdered)
        {
            _nextInOrder = share;
            return false;
        }

        _paused.Add(share);
        return true;
    }

    /// <summary>The reading has passed a message that needs no handler, such as a part of a large one.</summary>
    public void OnNoJob(JobRange message)
    {
        Advance(message);
        if (!progress.IsFinished(new JobId(message.Stream, message.From)))
        {
            changes.Finish(message);
        }
    }

    /// <inheritdoc cref="HeldParts.OnPart"/>
    public void OnHeldPart(string name, JobRange part, long nowMs)
    {
        Advance(part);
        Parts.OnPart(name, part, nowMs);
    }

    /// <param name="job">The next job of a stream.</param>
    /// <param name="content">Its content.</param>
    /// <param name="earlier">The last earlier job of its publisher with the same id and payload, if the host knows one.</param>
    /// <param name="sentMs">When it was sent, by its sender's clock, or 0 if it does not say.</param>
    public void OnRead(JobFacts job, object content, EarlierCopy? earlier = null, long sentMs = 0)
    {
        jobs.OnReadUpTo(job, sentMs);
        if (IsAhead(job.Id))
        {
            jobs.Forget(job.Id);
        }

        Advance(job.Id.Range(job.EndsBatch));
        OnFetched(earlier is { } copy ? jobs.Copies.Add(job, copy) : job, content);
    }

    /// <summary>Takes a job that <see cref="Wanted"/> has named, with its content.</summary>
    public void OnFetched(JobFacts job, object content)
    {
        _awaited.Remove(job.Id);
        _retried.Remove(job.Id);
        if (!IsAhead(job.Id) || progress.MarkOf(job.Id) is { Holder: not 0 })
        {
            jobs.Add(job, content);
        }
    }

    /// <summary>What <see cref="Wanted"/> has named is a message that needs no handler.</summary>
    public void OnFetchedNoJob(JobId id)
    {
        _awaited.Remove(id);
        _retried.Remove(id);
        changes.FinishUnhandled(id.Range(endsBatch: false));
    }

    /// <summary>These jobs are deleted, lost or withheld. Returns true if one of them may not have been finished.</summary>
    /// <remarks>A job that a worker holds is left to that worker until it gives the job up, so the job keeps its key.</remarks>
    public bool OnDeleted(JobRange range)
    {
        JobId first = new(range.Stream, range.From);
        _awaited.Remove(first);
        _retried.Remove(first);
        if (!HasOpenJobs(range))
        {
            return false;
        }

        Offset from = range.From;
        IEnumerable<JobId> held = progress.Claimed.Where(range.Contains);
        foreach (JobId id in held.Where(IsAtWorker).Order(JobId.Order).ToArray())
        {
            PassOver(range with { From = from, To = id.At });
            _awaited.Remove(id);

            // Only its holder knows whether the job ends its batch, so the rest of that is no gap yet.
            JobRange left = id.Range(endsBatch: !settings.AllowsGaps);
            from = left.To < range.To ? left.To : range.To;
            _deletedAtWorkers[id] = left with { To = from };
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

        if (_awaited.Count == 0 && _retried.Count == 0 && !jobs.HasUnfetched)
        {
            return [];
        }

        _retried.RemoveWhere(progress.IsFinished);
        IEnumerable<JobId> unknown = _awaited.Where(IsOutOfReach)
            .Concat(_retried.Take(NeedsMore ? settings.MaxAckPending : 0).Where(letter => jobs.Shares.HasRoom(jobs.Shares.Of(letter.Stream))));
        List<WantedJob> wanted = [.. unknown.Distinct().Select(id => new WantedJob(id, progress.MarkOf(id)?.Origin))];
        if (jobs.HasUnfetched)
        {
            wanted.AddRange(Unfetched().Select(job => new WantedJob(job.Id, job.Mark.Origin)));
        }

        return wanted;
    }

    /// <summary>Begins the reading, or begins it again after a reset.</summary>
    public void Begin()
    {
        Fetching++;
        Gap = null;
        _lost.Clear();
        DuplicateWindow = workers.DuplicateWindow;
        Parts.Clear();
        Subjects.Clear();
        _paused.Clear();
        _nextInOrder = null;
        _read.Clear();
        _awaited.Clear();
        _retried.Clear();
        _deletedAtWorkers.Clear();
        _retried.UnionWith(progress.Marks.Where(job => job.Value.Origin is not null).Select(job => job.Id));
        foreach (JobId id in progress.Claimed)
        {
            _awaited.Add(id);
        }

        Reading++;
        _probes = [];
    }

    public void OnPurged(IReadOnlySet<StreamKey> streams)
    {
        streams.ToList().ForEach(stream => _read.Remove(stream));
        foreach (JobId id in _deletedAtWorkers.Keys.Where(id => streams.Contains(id.Stream)).ToArray())
        {
            _deletedAtWorkers.Remove(id);
        }

        _probes = [];
    }

    public void OnMarked(JobId id, Mark mark)
    {
        if (mark.Holder == 0 && IsAhead(id))
        {
            jobs.Forget(id);
        }

        if (Reading == 0 || jobs.Find(id) is not null)
        {
            return;
        }

        if (mark.Origin is not null)
        {
            _retried.Add(id);
        }

        if (mark.Holder != 0 && !_deletedAtWorkers.ContainsKey(id))
        {
            _awaited.Add(id);
        }
        else
        {
            _awaited.Remove(id);
        }
    }

    public void OnUnmarked(JobId id) => _awaited.Remove(id);

    /// <summary>Yields the upcoming jobs without content, as far as one fetch has room for them.</summary>
    private IEnumerable<OpenJob> Unfetched()
    {
        long bytes = 0;
        JobId? next = null;
        foreach (OpenJob job in jobs.Upcoming().Take(4 * settings.ReadyMax).Where(job => job.Content is null && !IsLost(job.Id)).Distinct())
        {
            yield return job;
            bytes += job.Facts.Bytes + (job.Id == next ? 0 : settings.NeighbourBytes);
            next = job.Id with { At = job.Id.Range(job.Facts.EndsBatch).To };
            if (bytes >= settings.ShareBytes)
            {
                yield break;
            }
        }
    }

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

    /// <summary>Q5: tells whether the reading has yet to come to a job. Earlier jobs may have its key, so it is known only while it is held.</summary>
    private bool IsAhead(JobId id) => !(id.At < _read.GetValueOrDefault(id.Stream)) && progress.MarkOf(id)?.Origin is null;

    /// <summary>Tells whether the reading will not bring the job: it is a dead letter, was passed as a delayed one, or the reading waits.</summary>
    private bool IsOutOfReach(JobId id) => !IsAhead(id) || Gap is not null || AwaitsShare || IsPaused(id.Stream);

    private bool IsAtWorker(JobId id) =>
#if PLANTED
        !Crypto.Planted.Is("group-deletion-frees-key") &&
#endif
        assignments.IsAtWorker(id);

    private bool HasOpenJobs(JobRange range) => range.From < range.To && !progress.IsPurged(range.Stream) && progress.OpenIn(range).Any();

    private void PassOver(JobRange range)
    {
        if (!HasOpenJobs(range))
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
            _lost.TryAdd(range.Stream, new RangeSet());
            _lost[range.Stream].Add(range.From, range.To);
        }
    }

    private void Advance(JobRange message) => _read[message.Stream] = Offset.Max(_read.GetValueOrDefault(message.Stream), message.To);
}
