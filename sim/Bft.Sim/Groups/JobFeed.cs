using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Reads the topic of the jobs for one leader, and fetches what the leader asks for.</summary>
internal sealed class JobFeed(GroupRun run, JobIntake intake, JobTopic topic)
{
    private readonly int[] _next = new int[topic.Streams.Count];
    private (IReadOnlyList<WantedJob> Jobs, long DueMs) _fetch = ([], 0);
    private (long? WantedAtMs, long FoundAtMs) _end;
    private int _reading;
    private int _fetching;

    public void Step()
    {
        if (_fetching != intake.Fetching)
        {
            _fetching = intake.Fetching;
            _fetch = ([], 0);
        }

        if (_reading != intake.Reading)
        {
            _reading = intake.Reading;
            if (_end.WantedAtMs != intake.EndWantedAtMs)
            {
                _end = (intake.EndWantedAtMs, run.NowMs);
            }

            for (int s = 0; s < _next.Length; s++)
            {
                _next[s] = JobTopic.IndexOf(topic.Streams[s], intake.PositionIn(topic.Streams[s][0].Facts.Id.Stream));
            }
        }

        if (_reading == 0)
        {
            return;
        }

        long upToMs = run.NowMs - run.Random.NextInt64(run.Plan.DelayMaxMs);
        for (int i = 0, first = run.Random.Next(_next.Length); i < _next.Length; i++)
        {
            Read((first + i) % _next.Length, upToMs);
        }

        if (_end.WantedAtMs is not null && Enumerable.Range(0, _next.Length).All(HasReachedEnd))
        {
            _end = default;
            intake.OnEndReached();
        }

        Fetch();
    }

    private bool HasReachedEnd(int s) => _next[s] == topic.Streams[s].Count || topic.Streams[s][_next[s]].PublishedAtMs > _end.FoundAtMs;

    private JobFacts FactsOf(GroupJob job) => run.Mistake == HostMistake.IgnoresKeys ? job.Facts with { Key = 0 } : job.Facts;

    private void Read(int s, long upToMs)
    {
        for (List<GroupJob> jobs = topic.Streams[s]; _next[s] < jobs.Count && jobs[_next[s]].PublishedAtMs <= upToMs; _next[s]++)
        {
            if (intake.Gap is not null)
            {
                return;
            }

            GroupJob job = jobs[_next[s]];
            if (job.IsDeleted)
            {
                intake.OnDeleted(topic.DeletedFrom(job));
            }
            else if (!intake.TryPass(job.Range, job.Subject))
            {
                if (!intake.HasRoom)
                {
                    return;
                }

                Feed(job);
            }
        }
    }

    private void Feed(GroupJob job)
    {
        if (job.Kind == JobKind.NoJob)
        {
            intake.OnNoJob(job.Range);
        }
        else
        {
            EarlierCopy? earlier = job.EarlierCopy is { } copy ? new EarlierCopy(copy.Facts.Id, copy.LatestDueMs) : null;
            intake.OnRead(FactsOf(job), job, earlier, GroupPlan.EpochMs + job.PublishedAtMs);
        }
    }

    private void Fetch()
    {
        if (_fetch.DueMs > run.NowMs)
        {
            return;
        }

        foreach (WantedJob wanted in _fetch.Jobs.OrderBy(job => job.Id, JobId.Order))
        {
            if (Kept(wanted.Id) is { } job)
            {
                intake.OnFetched(FactsOf(job), job);
            }
        }

        IReadOnlyList<WantedJob> next = intake.Wanted();
        _fetch = (next, next.Count == 0 ? 0 : run.NowMs + run.Random.NextInt64(run.Plan.DelayMaxMs));
    }

    /// <summary>Returns a job, or tells the leader that retention has deleted it.</summary>
    private GroupJob? Kept(JobId id)
    {
        GroupJob job = topic.Find(id);
        if (job.IsDeleted)
        {
            intake.OnDeleted(id.Range(endsBatch: false));
        }

        return job.IsDeleted ? null : job;
    }
}
