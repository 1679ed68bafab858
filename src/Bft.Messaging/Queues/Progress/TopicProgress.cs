namespace Bft.Messaging;

/// <summary>Is told of each change of a <see cref="TopicProgress"/>, whichever member made it.</summary>
internal interface IProgressListener
{
    void OnFinished(JobRange range);

    void OnMarked(JobId id, Mark mark);

    /// <summary>A job with a mark is finished. <see cref="OnFinished"/> follows.</summary>
    void OnUnmarked(JobId id);

    /// <summary>An operator has replaced all progress.</summary>
    void OnReset();
}

/// <summary>What a group has done with one topic: the ranges of finished jobs, and a mark for each open job that was claimed.</summary>
/// <remarks>Progress merges to the same result in any order, so members need no consensus.</remarks>
internal sealed class TopicProgress
{
    private const int PurgedMax = 4096;

    private readonly HashSet<StreamKey> _purged = []; // bound: PurgedMax, and the streams of one purge
    private readonly Dictionary<StreamKey, RangeSet> _finished = []; // bound: the streams of the topic and of its dead letters
    private readonly HashSet<JobId> _claimed = []; // bound: MaxAckPending for each member
    private readonly UnhandledJobs _unhandled;
    private JobMap<Mark> _marks = new(); // bound: the members' open jobs

    public TopicProgress() => _unhandled = new UnhandledJobs(this);

    /// <summary>Grows with each reset. Progress of a lower generation is ignored.</summary>
    public long Generation { get; private set; }

    public IProgressListener? Listener { get; set; }

    public bool IsEmpty => _finished.Count == 0 && _marks.Count == 0;

    /// <summary>The finished ranges, in order within each stream.</summary>
    public IEnumerable<JobRange> Finished =>
        _finished.SelectMany(stream => stream.Value.Ranges.Select(range => new JobRange(stream.Key, range.From, range.To)));

    public IEnumerable<(JobId Id, Mark Value)> Marks => _marks.Entries;

    /// <summary>The jobs whose mark has a holder.</summary>
    public IReadOnlyCollection<JobId> Claimed => _claimed;

    /// <summary>
    /// The streams that have progress. A retried letter stands for its job's stream, and keeps its own in use.
    /// </summary>
    public IEnumerable<StreamKey> Streams => _finished.Keys
        .Concat(Marks.Select(job => job.Value.Origin is { } origin ? StreamKey.Of(origin.Job.Stream) : job.Id.Stream))
        .Except(Marks.Where(job => job.Value.Origin is not null).Select(job => job.Id.Stream));

    public bool IsPurged(StreamKey stream) => _purged.Contains(stream);

    /// <summary>Drops the progress in some streams, and finishes the retried letters of their jobs.</summary>
    /// <param name="streams">The streams.</param>
    /// <param name="isFinal">Whether they are certainly purged, so that later records about them can be ignored.</param>
    public void Forget(IReadOnlySet<StreamKey> streams, bool isFinal)
    {
        foreach ((JobId letter, _) in Marks
            .Where(job => job.Value.Origin is { } origin && streams.Contains(StreamKey.Of(origin.Job.Stream))).ToArray())
        {
            Finish(letter.Range(endsBatch: false));
        }

        foreach (StreamKey stream in streams)
        {
            Finish(new JobRange(stream, default, new Offset(ulong.MaxValue, 0)));
            _finished.Remove(stream);
            _unhandled.Forget(stream);
        }

        if (isFinal)
        {
            _purged.RemoveWhere(_ => _purged.Count > PurgedMax);
            _purged.UnionWith(streams);
        }
    }

    /// <summary>Returns the first offset from this job on that is not known to be finished.</summary>
    public Offset SkipFinished(JobId id) => _finished.TryGetValue(id.Stream, out RangeSet? ranges) ? ranges.Skip(id.At) : id.At;

    public bool IsFinished(JobId id) => SkipFinished(id) != id.At || IsPurged(id.Stream);

    /// <summary>Tells whether a handler has completed a job, or an earlier copy of it.</summary>
    public bool IsHandled(JobId id) => SkipFinished(id) != id.At && !_unhandled.Contains(id);

    /// <summary>Returns the parts of a range that are not finished.</summary>
    public IEnumerable<JobRange> OpenIn(JobRange range)
    {
        foreach ((Offset from, Offset to) in _finished.GetValueOrDefault(range.Stream)?.Within(range.From, range.To) ?? [])
        {
            if (range.From < from)
            {
                yield return range with { To = from };
            }

            range = range with { From = to };
        }

        if (range.From < range.To)
        {
            yield return range;
        }
    }

    /// <summary>Returns the parts of a range that no handler has completed, whether they are open or finished.</summary>
    public IEnumerable<JobRange> UnhandledIn(JobRange range) => OpenIn(range).Concat(_unhandled.In(range));

    public IEnumerable<JobId> MarkedIn(JobRange range) => _marks.In(range);

    public Mark? MarkOf(JobId id) => _marks.TryGet(id, out Mark mark) ? mark : null;

    public void Finish(JobRange range)
    {
        if (IsPurged(range.Stream))
        {
            return;
        }

        if (!_finished.TryGetValue(range.Stream, out RangeSet? ranges))
        {
            _finished.Add(range.Stream, ranges = new RangeSet());
        }

        if (!ranges.Add(range.From, range.To))
        {
            return;
        }

        foreach (JobId id in _marks.In(range))
        {
            _marks.Remove(id);
            _claimed.Remove(id);
            Listener?.OnUnmarked(id);
        }

        Listener?.OnFinished(range);
    }

    /// <summary>Finishes jobs that no handler has completed.</summary>
    public void FinishUnhandled(JobRange range)
    {
        Finish(range);
        if (!IsPurged(range.Stream))
        {
            _unhandled.Add(range);
        }
    }

    /// <summary>Takes a mark unless the job is finished or has a newer one.</summary>
    public void SetMark(JobId id, Mark mark)
    {
        if ((_marks.TryGet(id, out Mark known) && !mark.IsNewerThan(known)) || IsFinished(id))
        {
            return;
        }

        _marks.Set(id, mark);
        _ = mark.Holder == 0 ? _claimed.Remove(id) : _claimed.Add(id);
        Listener?.OnMarked(id, mark);
    }

    public void Merge(ProgressSection section)
    {
        if (section.Generation < Generation)
        {
            return;
        }

        if (section.Generation > Generation)
        {
            Reset(section.Generation);
        }

        foreach (JobRange range in section.Finished)
        {
            Finish(range);
        }

        foreach (JobRange range in section.Unhandled)
        {
            FinishUnhandled(range);
        }

        foreach ((JobId id, Mark mark) in section.Marks)
        {
            SetMark(id, mark);
        }
    }

    /// <summary>Forgets all progress.</summary>
    public void Reset(long generation)
    {
        _finished.Clear();
        _unhandled.Clear();
        _claimed.Clear();
        Generation = generation;
        _marks = new JobMap<Mark>();
        Listener?.OnReset();
    }

    /// <summary>The section refers to this object, so encode it before the next change.</summary>
    public ProgressSection ToSection(string subject) => new(subject, Generation, Finished, Marks) { Unhandled = _unhandled.Ranges };
}
