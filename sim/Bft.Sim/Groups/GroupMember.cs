using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>One simulated process of a group. It hosts a <see cref="QueueMember"/> as <see cref="Consumer"/> does.</summary>
internal sealed class GroupMember
{
    private readonly GroupRun _run;
    private readonly RecordStream _stream;
    private readonly QueueMember _member;
    private readonly RecordFeed _records;
    private readonly JobFeed _jobs;
    private readonly Handlers _handlers;
    private PendingRecord? _storing;
    private long _skewMs;
    private long _cutOffUntilMs;
    private long _frozenUntilMs;
    private long _tickedAtMs;

    public GroupMember(GroupRun run, RecordStream stream, JobTopic topic)
    {
        (_run, _stream, Life) = (run, stream, new ProcessLife(topic, run.NowMs) { HasTypo = run.NowMs < run.Plan.TypoUntilMs });
        ulong number = (ulong)run.Random.NextInt64(1, long.MaxValue);
        Life.Runs.Add(number);
        QueueSettings settings = run.Plan.Settings with
        {
            SenderOf = topic.SenderOf,
            Subjects = DrawSubjects(),
            AllowsGaps = run.Operator.AllowsGaps,
        };
        _member = new QueueMember(number, topic.Subject, settings, run.Plan.IsGroup);
        if (run.Plan.NamesSubjects)
        {
            _member.Intake.Subjects.OnSettled(SubjectClaim.Of(GroupPlan.Subjects));
        }

        (_records, _jobs) = (new RecordFeed(run, _member, topic), new JobFeed(run, _member.Intake, topic));
        _handlers = new Handlers(run, _member, Life);
        JumpClock();
        run.Checkers.OnStarted(Life);
    }

    public ProcessLife Life { get; }

    private bool IsCutOff => _run.NowMs < Math.Max(_cutOffUntilMs, _frozenUntilMs);

    /// <summary>Cuts the member off from the cluster while its handlers run on, freezes it, or holds back one stream.</summary>
    public void Stall(long untilMs)
    {
        List<RecordStream> streams = _run.Records.Streams;
        switch (_run.Random.Next(streams.Count == 0 ? 2 : 3))
        {
            case 0:
                _cutOffUntilMs = untilMs;
                break;
            case 1:
                // A member that wakes may hear itself before it has read what it missed.
                _frozenUntilMs = untilMs;
                _records.Deafen(stream => stream != _stream, untilMs + _run.Random.Next(3000));
                break;
            default:
                _records.Deafen(streams[_run.Random.Next(streams.Count)].Equals, untilMs);
                break;
        }
    }

    public void JumpClock() => _skewMs = _run.Random.NextInt64(-_run.Plan.SkewMaxMs, _run.Plan.SkewMaxMs + 1);

    public void Step()
    {
        if (_run.NowMs < _frozenUntilMs)
        {
            return;
        }

        _member.SetTime(_run.NowMs - Life.StartedAtMs, GroupPlan.EpochMs + _run.NowMs + _skewMs);

        // A real host gives an idle member a tick each second, and before whatever wakes it.
        if (!_member.IsIdle || _run.NowMs - _tickedAtMs >= 1000)
        {
            _tickedAtMs = _run.NowMs;
            Array.ForEach(_member.OnTick(), _handlers.OnOverrun);
        }

        _run.Reports.OnStep(_member, Life.Topic);
        if (!IsCutOff)
        {
            StoreIf(_storing?.DueMs <= _run.NowMs);
            _records.Step();
            _jobs.Step();
            if (_member.Dispatcher.DeadLetters.Count > 0 && _run.Random.Next(2) == 0)
            {
                _handlers.PublishDeadLetters();
            }
        }

        if (_member.HasLostProgress)
        {
            _run.Checkers.OnLostProgress(Life);
            _run.Operator.OnLostProgress(Life.Topic);
            End(isClean: false);
        }
        else if (_member.Intake.Gap is not null)
        {
            End(isClean: true);
            _run.Operator.OnGap();
        }
        else if (_member.Intake.Subjects.AreRefused || (Life.HasTypo && _run.NowMs >= _run.Plan.TypoUntilMs))
        {
            End(isClean: true);
        }
        else if (!_handlers.TryStep())
        {
            End(isClean: false);
        }
        else
        {
            _storing ??= Send(_member.TryTakeRecord());
        }
    }

    /// <summary>A record that is on its way at a crash is stored, cut short, or left in the journal for the next process.</summary>
    public void End(bool isClean)
    {
        isClean &= !IsCutOff;
        if (isClean)
        {
            _handlers.PublishDeadLetters();
            StoreIf(_storing is not null);
            _storing = Send(_member.End());
        }

        StoreIf(_storing is not null && (isClean || (!IsCutOff && _run.Random.Next(2) == 0)));
        if (_storing is not null && _run.Plan.IsGroup && _stream.Journaled is null)
        {
            _storing.StoreBeginning();
            _stream.Journaled = _run.Random.Next(2) == 0 ? _storing : null;
        }

        _run.Checkers.OnEnded(Life, isClean);
    }

    /// <summary>Patterns that all match cannot be told from meant ones, unless the topic's owner has named those.</summary>
    private IReadOnlyList<string>? DrawSubjects()
    {
        if (!Life.HasTypo)
        {
            return _run.Plan.HasSubjects ? GroupPlan.Subjects : null;
        }

        string[][] typos = [["x"], ["a", "x"], ["a"]];
        return typos[_run.Random.Next(_run.Plan.NamesSubjects ? 3 : 2)];
    }

    private PendingRecord? Send(OutgoingRecord? record)
    {
        Life.RecordsMade += record is null ? 0 : 1;
        return record is null ? null : new PendingRecord(_run, _stream, Life.Topic.Subject, record.Parts, Life) { Claim = record.Claim };
    }

    private void StoreIf(bool isDue)
    {
        if (isDue)
        {
            _stream.Journaled?.Store();
            _storing!.Store();
            (_stream.Journaled, _storing) = (null, null);
            Life.RecordsStored++;
            _member.OnStored();
        }
    }
}
