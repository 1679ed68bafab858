using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Sim.Groups;

/// <summary>One simulated process of a group. It hosts a <see cref="WorkQueue"/> as <see cref="Consumer"/> does.</summary>
internal sealed class GroupMember(GroupRun run, StreamId stream, ulong number)
{
    private readonly WorkQueue _queue = new(number, run.Limits, isGroup: true);
    private readonly long _startedAtMs = run.NowMs;
    private readonly int _concurrency = run.Random.Next(1, 9);
    private readonly Dictionary<StreamId, int> _history = run.Records.ToDictionary(records => records.Key, records => records.Value.Count);
    private readonly Dictionary<StreamId, int> _heard = [];
    private readonly Dictionary<StreamId, long> _deafUntilMs = [];
    private readonly int[] _next = new int[run.Jobs.Count];
    private readonly List<(QueuedJob Job, int Count, long EndMs)> _running = [];
    private (byte[] Record, long AtMs)? _storing;
    private long _cutOffUntilMs;
    private int _reading;

    private long LocalMs => run.NowMs - _startedAtMs;

    private bool IsCutOff => run.NowMs < _cutOffUntilMs;

    private bool HasHistory => _history.All(records => _heard.GetValueOrDefault(records.Key) >= records.Value);

    /// <summary>Holds back one stream of records, or cuts the member off from the cluster. Its handlers keep running.</summary>
    public void Stall(StreamId? records, long untilMs) => _ = records is { } one ? _deafUntilMs[one] = untilMs : _cutOffUntilMs = untilMs;

    /// <summary>Returns false if a job has crashed the process.</summary>
    public bool TryStep()
    {
        _queue.OnTick(LocalMs);
        if (!IsCutOff)
        {
            HearRecords();
            ReadJobs();
            StoreRecords();
            while (run.Random.Next(2) == 0 && _queue.Jobs.DeadLetters.TryDequeue(out (QueuedJob Job, string Reason) dead))
            {
                run.Checkers.OnDeadLetter((GroupJob)dead.Job.Content!, couldBeByCrashes: run.Crashes >= run.Limits.MaxDeliver);
                _queue.Jobs.Finish(dead.Job);
            }
        }

        return TryWork();
    }

    /// <summary>A record that was on its way may or may not survive a crash.</summary>
    public void End(bool isClean)
    {
        isClean &= !IsCutOff && HasHistory;
        if (_storing is { } storing && (isClean || run.Random.Next(2) == 0))
        {
            run.Store(stream, storing.Record);
        }

        if (isClean)
        {
            run.Store(stream, _queue.End());
        }
    }

    private void HearRecords()
    {
        foreach ((StreamId from, List<(long AtMs, GroupRecord Record)> records) in run.Records)
        {
            int next = _heard.GetValueOrDefault(from);
            long upToMs = run.NowMs < _deafUntilMs.GetValueOrDefault(from) ? -1 : run.NowMs - run.Random.NextInt64(run.DelayMaxMs);
            for (; next < records.Count && records[next].AtMs <= upToMs; next++)
            {
                _queue.OnRecord(from, records[next].Record, isLive: next >= _history.GetValueOrDefault(from));
            }

            _heard[from] = next;
        }
    }

    private void ReadJobs()
    {
        bool isNewReading = _reading != (_reading = _queue.Reading);
        for (int s = 0; s < _next.Length && _reading > 0; s++)
        {
            GroupJob[] jobs = run.Jobs[s];
            _next[s] = isNewReading ? GroupRun.IndexOf(_queue.Start.GetValueOrDefault(jobs[0].Position.Stream)) : _next[s];
            for (int left = run.Random.Next(12); left > 0 && _next[s] < jobs.Length && jobs[_next[s]].PublishedAtMs <= run.NowMs; left--, _next[s]++)
            {
                GroupJob job = jobs[_next[s]];
                bool isWanted = _queue.Wants(job.Position, job.Partition);
                if (isWanted && !_queue.Jobs.HasRoom)
                {
                    break;
                }

                ulong? key = job.Key.Length == 0 || run.Mistake == HostMistake.IgnoresKeys ? null : Partitions.HashOf(job.Key);
                _queue.OnRead(job.Position.Stream, job.After, isWanted ? new QueuedJob(job.Position, job.After, job.Partition) { Key = key, Content = job } : null);
            }
        }
    }

    private void StoreRecords()
    {
        if (_storing is { } storing && storing.AtMs <= run.NowMs)
        {
            run.Store(stream, storing.Record);
            _storing = null;
            _queue.OnStored();
        }

        if (_storing is null && HasHistory && _queue.TryTakeRecord() is { } record)
        {
            _storing = (record, run.NowMs + run.Random.NextInt64(run.DelayMaxMs));
        }
    }

    private bool TryWork()
    {
        foreach ((QueuedJob queued, int count, long _) in _running.Where(one => one.EndMs <= run.NowMs))
        {
            GroupJob job = (GroupJob)queued.Content!;
            if (job.Kind == JobKind.Killer)
            {
                return false;
            }

            bool isDone = job.Kind == JobKind.Ordinary && (!run.HasFaults || run.Random.Next(10) > 0);
            job.IsFinished |= isDone;
            if (isDone || run.Mistake == HostMistake.AcksFailedJobs)
            {
                _queue.Jobs.OnAck(queued, count);
            }
            else
            {
                _queue.Jobs.OnFailed(queued, count, "failed", LocalMs + run.Random.Next(500));
            }
        }

        _running.RemoveAll(one => one.EndMs <= run.NowMs);
        while (_running.Count < _concurrency && _queue.TryTake() is { } next)
        {
            run.Checkers.OnDelivered((GroupJob)next.Content!, run.Mistake == HostMistake.HidesRepeats ? 1 : next.Count, run.NowMs);
            _running.Add((next, next.Count, run.NowMs + run.Random.Next(run.HasFaults && run.Random.Next(30) == 0 ? 6000 : 300)));
        }

        return true;
    }
}
