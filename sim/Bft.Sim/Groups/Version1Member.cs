using Bft.Client;
using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>A model of a member of version 0.2.0. It holds all partitions, and ignores the records of newer members.</summary>
/// <remarks>It runs one job of a partition at a time, and records each job as started before it runs it.</remarks>
internal sealed class Version1Member
{
    private const long HeartbeatMs = 2000;

    private readonly GroupRun _run;
    private readonly RecordStream _stream;
    private readonly ProcessLife _life;
    private readonly OffsetTable _started = new();
    private readonly List<(HandlerCall Call, long EndMs)> _running = [];
    private readonly long _endMs;
    private long _recordedAtMs;

    public Version1Member(GroupRun run, RecordStream stream)
    {
        (_run, _stream, _endMs) = (run, stream, run.Random.Next(20_000));
        _life = new ProcessLife(run.Topics[0], run.NowMs) { IsVersion1 = true };
        run.Checkers.OnStarted(_life);
        Write(isLeaving: false);
    }

    public bool HasEnded => _life.EndedAtMs is not null;

    public void Step()
    {
        // It answers no roll call, so a newcomer knows of it only while retention keeps one of its records.
        _run.Checkers.HasMissedRecords |= _stream.Floor == _stream.Messages.Count;
        foreach ((HandlerCall call, long _) in _running.Where(one => one.EndMs <= _run.NowMs))
        {
            call.End(Outcome.Acked, _run.NowMs);
            call.Story.IsFinished = true;
        }

        _running.RemoveAll(one => one.EndMs <= _run.NowMs);
        if (_run.NowMs >= _endMs)
        {
            bool isClean = _run.Random.Next(2) == 0;
            if (isClean)
            {
                Write(isLeaving: true);
            }

            _run.Checkers.OnEnded(_life, isClean);
        }
        else if (_running.Count < 3 && _run.Random.Next(3) == 0 && Next() is { } job)
        {
            _started.Raise(job.Position.Stream, job.Facts.Partition, job.Range.To);
            Write(isLeaving: false);
            HandlerCall call = new(job.StoryIn(0), _life, number: 1, _run.NowMs);
            _run.Checkers.OnDelivered(call);
            _running.Add((call, _run.NowMs + _run.Random.Next(2000)));
        }
        else if (_run.NowMs - _recordedAtMs >= HeartbeatMs)
        {
            Write(isLeaving: false);
        }
    }

    /// <summary>That version knew no delays, so a delayed job stands for one that it has not come to.</summary>
    private GroupJob? Next() => _life.Topic.Streams.SelectMany(jobs => jobs.Where(IsOpen).DistinctBy(job => job.Facts.Partition))
        .FirstOrDefault(job => job is { Kind: JobKind.Ordinary, Facts.DueMs: 0 } && job.PublishedAtMs <= _run.NowMs
            && !_running.Exists(one => one.Call.Story.Job.Facts.Partition == job.Facts.Partition));

    private bool IsOpen(GroupJob job) => job.Kind != JobKind.NoJob && !job.IsDeleted
        && !job.StoryIn(0).Calls.Exists(call => call.Process == _life && call.Outcome == Outcome.Acked);

    private void Write(bool isLeaving)
    {
        OffsetTable done = new();
        foreach (List<GroupJob> jobs in _life.Topic.Streams.Where(jobs => jobs[0].PublishedAtMs <= _run.NowMs))
        {
            ulong passing = Partitions.All;
            foreach (GroupJob job in jobs.TakeWhile(job => job.PublishedAtMs <= _run.NowMs))
            {
                passing &= IsOpen(job) ? ~Partitions.Bit(job.Facts.Partition) : passing;
                foreach (int partition in Partitions.In(passing))
                {
                    done[job.Position.Stream, partition] = job.Range.To;
                }
            }
        }

        OffsetTable started = new();
        started.Merge(_started, above: done);
        GroupRecord record = new(Run: 1, isLeaving, isLeaving ? 0 : Partitions.All, done, started, new Dictionary<MessagePosition, Attempt>());
        byte[] bytes = record.Encode();
        _run.Records.Append(_stream, _life.Topic.Subject, bytes, joinsBatch: false, _run.NowMs);
        _run.Checkers.OnVersion1Record(_life, record, bytes.Length + RecordTopic.OverheadBytes);
        (_life.RecordsMade, _life.RecordsStored, _recordedAtMs) = (_life.RecordsMade + 1, _life.RecordsStored + 1, _run.NowMs);
    }
}
