using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Writes what no member does: resets, retries of dead letters, and malformed records.</summary>
internal sealed class GroupOperator(GroupRun run)
{
    private readonly Queue<(JobTopic Topic, GroupJob Job)> _deadLetters = new();
    private readonly List<JobTopic> _lost = [];
    private RecordStream? _stream;

    /// <summary>R12: whether the members that start now may pass deleted jobs.</summary>
    public bool AllowsGaps { get => field || !run.Plan.StopsAtGaps; private set; }

    private RecordStream Stream => _stream ??= run.NewRecordStream();

    public bool WritesTo(RecordStream stream) => stream == _stream;

    public void OnDeadLetter(JobTopic topic, GroupJob job) => _deadLetters.Enqueue((topic, job));

    public void OnLostProgress(JobTopic topic) => _lost.Add(topic);

    public void OnGap() => AllowsGaps = true;

    public void Step()
    {
        if (_lost.Count > 0 && run.Random.Next(10) == 0)
        {
            Reset(_lost[0]);
        }

        if (!run.HasFaults)
        {
            return;
        }

        if (run.Plan.HasResets && run.Random.Next(200) == 0)
        {
            Reset(run.Topics[run.Random.Next(run.Topics.Count)]);
        }

        if (run.Plan.HasRetries && run.Random.Next(20) == 0 && _deadLetters.TryDequeue(out (JobTopic Topic, GroupJob Job) dead))
        {
            Retry(dead.Topic, dead.Job);
        }

        if (run.Plan.HasMalformedRecords && run.Random.Next(30) == 0)
        {
            WriteMalformed();
        }
    }

    /// <summary>Resets to the earliest or the latest job. After the faults it takes the latest, so that the run can end.</summary>
    private void Reset(JobTopic topic)
    {
        GroupLog log = Read();
        long beforeMs = !run.HasFaults || run.Random.Next(2) == 0 ? run.NowMs : 0;
        GroupJob[] skipped = [.. topic.Streams.SelectMany(jobs => jobs).Where(job => job.PublishedAtMs < beforeMs)];
        long nowMs = Math.Max(GroupPlan.EpochMs + run.NowMs, topic.Generation + 1);
        log.Reset(topic.Subject, nowMs, topic.HasJobsAt(run.NowMs), [.. skipped.Select(job => job.Range)]);
        topic.Generation = log.ProgressOf(topic.Subject).Generation;
        foreach (GroupJob job in skipped)
        {
            job.StoryIn(topic.Generation).IsFinished = true;
        }

        _lost.RemoveAll(lost => lost == topic);
        Write(topic, log.Snapshot(new MemberState { TimeMs = GroupPlan.EpochMs + run.NowMs }));
    }

    private void Retry(JobTopic topic, GroupJob dead)
    {
        GroupJob job = topic.Retry(dead, run.Random.Next(2) == 0 ? dead.Kind : JobKind.Ordinary, run.NowMs);
        Mark mark = new(Count: 0, Version: 0, Holder: 0, DueMs: 0, Origin: new Origin(dead.Position));
        Write(topic, new ProgressRecord(
            new MemberState { TimeMs = GroupPlan.EpochMs + run.NowMs },
            [new ProgressSection(topic.Subject, topic.Generation, [], [(job.Facts.Id, mark)])]));
    }

    /// <summary>Writes random bytes, or a record that would finish every job if its end were not missing.</summary>
    private void WriteMalformed()
    {
        JobTopic topic = run.Topics[0];
        ProgressSection all = new(topic.Subject, topic.Generation, topic.Streams[0].Select(job => job.Range), []);
        byte[] bytes = RecordCodec.Encode(new ProgressRecord(new MemberState(), [all]), int.MaxValue)[0];
        bytes = bytes[..run.Random.Next(bytes.Length)];
        if (bytes.Length > 1 && run.Random.Next(2) == 0)
        {
            run.Random.NextBytes(bytes.AsSpan(run.Random.Next(2)));
        }

        run.Records.Append(Stream, topic.Subject, bytes, joinsBatch: false, run.NowMs);
        run.Checkers.OnOtherWrite(bytes.Length + RecordTopic.OverheadBytes);
    }

    private GroupLog Read()
    {
        GroupLog log = new();
        foreach (RecordStream stream in run.Records.Streams)
        {
            if (stream.Floor > 0)
            {
                log.OnGap(stream.Key, stream.Messages[stream.Floor - 1].Message.Sequence + 1);
            }

            foreach ((long _, GroupMessage message) in stream.Messages.Skip(stream.Floor))
            {
                log.OnMessage(message);
            }
        }

        log.OnHistoryRead();
        return log;
    }

    private void Write(JobTopic topic, ProgressRecord record) =>
        new PendingRecord(run, Stream, topic.Subject, RecordCodec.Encode(record, run.Plan.Settings.PayloadBytesMax), writer: null)
        {
            Term = new TermHeader(0, Read().HighestTerm),
        }.Store();
}
