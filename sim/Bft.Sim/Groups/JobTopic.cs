using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Sim.Groups;

/// <summary>A topic of jobs. All its jobs are drawn at the start, each with the time at which it is published.</summary>
internal sealed class JobTopic
{
    private readonly Dictionary<StreamKey, List<GroupJob>> _streams = [];
    private readonly StreamId _deadLetters;
    private readonly StreamKey? _hostile;

    public JobTopic(GroupRun run, int number)
    {
        (Subject, _deadLetters) = (new string((char)('a' + number), 32), run.NewStream());
        int streams = run.Plan.HasManyStreams ? run.Random.Next(30, 100) : run.Random.Next(1, 4);
        Streams = run.Plan.IsForCost
            ? [Backlog(run.NewStream(), 10 * run.Plan.Members)]
            : [.. Enumerable.Range(0, streams).Select(_ => NewJobs(run.NewStream(), run.Plan, run.Random))];
        Jobs = [.. Streams.SelectMany(jobs => jobs)];
        _streams[StreamKey.Of(_deadLetters)] = [];
        if (run.Plan.HasHostileSender)
        {
            StreamId stream = run.NewStream();
            _hostile = StreamKey.Of(stream);
            _streams[_hostile.Value] = [.. Enumerable.Range(0, 2 * run.Plan.Settings.DelayedMax).Select(i => NeverDue(stream, i))];
            Streams = [.. Streams, _streams[_hostile.Value]];
        }
    }

    public string Subject { get; }

    public IReadOnlyList<List<GroupJob>> Streams { get; }

    /// <summary>The jobs of all streams but the hostile sender's, and the retried dead letters.</summary>
    public List<GroupJob> Jobs { get; }

    /// <summary>The generation of the last reset.</summary>
    public long Generation { get; set; }

    public IEnumerable<JobStory> Stories => Jobs.Select(job => job.StoryIn(Generation));

    /// <summary>Returns the place of the first job at or after an offset.</summary>
    public static int IndexOf(List<GroupJob> stream, Offset at)
    {
        (int low, int high) = (0, stream.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = stream[middle].Facts.Id.At < at ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    public bool HasJobsAt(long nowMs) => Streams.Any(jobs => jobs[0].PublishedAtMs <= nowMs);

    public string SenderOf(StreamKey stream) => stream == _hostile ? "mallory" : stream.Low % 2 == 0 ? "alice" : "bob";

    public GroupJob Find(JobId id) => In(id.Range(endsBatch: false)).Single();

    public IEnumerable<GroupJob> In(JobRange range)
    {
        List<GroupJob> jobs = _streams[range.Stream];
        for (int i = IndexOf(jobs, range.From); i < jobs.Count && jobs[i].Facts.Id.At < range.To; i++)
        {
            yield return jobs[i];
        }
    }

    /// <summary>Returns the range from a deleted job to the first one that retention has kept.</summary>
    public JobRange DeletedFrom(GroupJob job) =>
        job.Range with { To = _streams[job.Facts.Id.Stream].Last(other => other.IsDeleted).Range.To };

    /// <summary>Deletes the batches of a stream that were published before a time.</summary>
    public void Delete(int stream, long beforeMs) => Streams[stream].ForEach(job => job.IsDeleted |= job.PublishedAtMs < beforeMs);

    /// <summary>A new leader is then unable to read the key of a job that a worker is running.</summary>
    public void DeleteUpToRunningJob()
    {
        foreach (List<GroupJob> stream in Streams)
        {
            int last = stream.FindLastIndex(job => job.Facts.Key != 0 && job.StoryIn(Generation).Calls is [.., { Outcome: Outcome.Running }]);
            foreach (GroupJob job in stream.Take(last + 1))
            {
                job.IsDeleted = true;
            }
        }
    }

    /// <summary>Returns the job that a retry makes of a dead letter. It has the dead letter's position.</summary>
    public GroupJob Retry(GroupJob dead, JobKind kind, long nowMs)
    {
        List<GroupJob> letters = _streams[StreamKey.Of(_deadLetters)];
        MessagePosition position = new(_deadLetters, new Sequence((ulong)letters.Count), 0);
        GroupJob job = new(position, dead.Facts with { Id = JobId.Of(position), DueMs = 0, EndsBatch = true }, kind, nowMs)
        {
            RetriedIn = Generation,
        };
        letters.Add(job);
        Jobs.Add(job);
        return job;
    }

    private static GroupJob NeverDue(StreamId stream, int batch)
    {
        MessagePosition position = new(stream, new Sequence((ulong)batch), 0);
        JobFacts facts = new(JobId.Of(position), DueMs: 2 * GroupPlan.EpochMs, Key: 0, Bytes: 10, EndsBatch: true);
        return new GroupJob(position, facts, JobKind.Ordinary, publishedAtMs: 0);
    }

    private static JobKind DrawKind(GroupPlan plan, Random random) => random.Next(100) switch
    {
        0 when plan.HasKillers => JobKind.Killer,
        < 5 => JobKind.Poison,
        < 20 when plan.HasLargeJobs => JobKind.NoJob,
        >= 85 when plan.HasCopies => JobKind.Expired,
        _ => JobKind.Ordinary,
    };

    private static GroupJob? DrawEarlierCopy(List<GroupJob> jobs, ulong key, string subject, Random random)
    {
        List<GroupJob> unrepeated = jobs.FindAll(job =>
            job.Kind != JobKind.NoJob && job.Facts.Key == key && job.Subject == subject && !jobs.Exists(later => later.EarlierCopy == job));
        return unrepeated.Count == 0 ? null : unrepeated[random.Next(unrepeated.Count)];
    }

    private List<GroupJob> Backlog(StreamId stream, int count) => _streams[StreamKey.Of(stream)] =
    [
        .. Enumerable.Range(0, count).Select(batch => new MessagePosition(stream, new Sequence((ulong)batch), 0)).Select(position => new GroupJob(
            position, new JobFacts(JobId.Of(position), DueMs: 0, Key: 0, Bytes: 10, EndsBatch: true), JobKind.Ordinary, Costs.PublishedAtMs)),
    ];

    private List<GroupJob> NewJobs(StreamId stream, GroupPlan plan, Random random)
    {
        List<GroupJob> jobs = _streams[StreamKey.Of(stream)] = [];
        (int keys, int batches) = (random.Next(8), plan.HasManyStreams ? 1 : random.Next(1, 16));
        (int pauseMs, long atMs) = (plan.HasManyStreams ? 30_000 : random.Next(3) * 2000, random.Next(2) * random.Next(20_000));
        for (ulong batch = 0; batch < (ulong)batches; batch++)
        {
            atMs += random.Next(pauseMs);
            for (int index = 0, length = random.Next(1, plan.HasManyStreams ? 3 : 7); index < length; index++)
            {
                MessagePosition position = new(stream, new Sequence(batch), index);
                JobKind kind = DrawKind(plan, random);
                byte[] key = kind != JobKind.NoJob && random.Next(keys + 1) is > 0 and int number ? [(byte)number] : [];
                JobFacts facts = new(
                    JobId.Of(position),
                    DueMs: plan.HasDelayedJobs && random.Next(4) == 0 ? GroupPlan.EpochMs + atMs + random.Next(20_000) : 0,
                    Key: key.Length == 0 ? 0 : Hashes.Of(key),
                    Bytes: random.Next(10, 200),
                    EndsBatch: index == length - 1,
                    IsLarge: plan.HasLargeJobs && random.Next(8) == 0);
                string subject = plan.HasSubjects ? "abc"[(key is [byte only] ? only : random.Next(3)) % 3].ToString() : "a";
                jobs.Add(new GroupJob(position, facts, kind, atMs)
                {
                    Subject = subject,
                    Previous = key.Length == 0 ? null : jobs.FindLast(job => job.Facts.Key == facts.Key && job.LatestDueMs == 0),
                    EarlierCopy = plan.HasCopies && kind != JobKind.NoJob && random.Next(3) == 0 ? DrawEarlierCopy(jobs, facts.Key, subject, random) : null,
                });
            }
        }

        return jobs;
    }
}
