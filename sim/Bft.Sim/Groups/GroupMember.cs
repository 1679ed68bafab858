using Bft.Messaging;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Sim.Groups;

/// <summary>One simulated process of a group. It hosts a <see cref="Member"/> as <see cref="MemberLoop"/> does.</summary>
internal sealed class GroupMember : ITunnelOutputs
{
    private const long StopTimeoutMs = 10_000;

    private readonly GroupRun _run;
    private readonly RecordStream _stream;
    private readonly Member _member;
    private readonly Handlers _handlers;
    private readonly TunnelCall?[] _calls = new TunnelCall?[TunnelWitnesses.Count];
    private readonly Queue<(PendingRecord Record, Leader Writer)> _storing = new();
    private (Leader Leader, RecordFeed Records, JobFeed Jobs)? _leading;
    private (Predicate<RecordStream> To, long UntilMs) _deaf = (_ => false, 0);
    private (int Witnesses, long UntilMs) _cutOff;
    private long _frozenUntilMs;
    private long _stopAtMs = long.MaxValue;
    private long _skewMs;

    public GroupMember(GroupRun run, RecordStream stream, JobTopic topic)
    {
        _run = run;
        _stream = stream;
        Life = new ProcessLife(topic, run.NowMs)
        {
            Run = (ulong)run.Random.NextInt64(1, long.MaxValue),
            HasTypo = run.NowMs < run.Plan.TypoUntilMs,
            AllowsGaps = run.Operator.AllowsGaps,
        };
        QueueSettings settings = run.Plan.Settings with
        {
            SenderOf = topic.SenderOf,
            KeyOf = job => run.Mistake == HostMistake.IgnoresKeys ? 0 : ((GroupJob)job).Facts.Key,
            DuplicateWindow = run.Plan.HasCopies ? run.Random.Next(3) : 0,
            Subjects = DrawSubjects(),
            AllowsGaps = Life.AllowsGaps,
        };
        _member = new Member(Life.Run, default, topic.Subject, settings, run.Plan.IsGroup ? this : null);
        _handlers = new Handlers(run, _member.Worker, Life);
        if (run.Plan.IsGroup)
        {
            _member.OnCommittee(new CommitteeSize(TunnelWitnesses.Count));
        }

        JumpClock();
        run.Checkers.OnStarted(Life);
    }

    public ProcessLife Life { get; }

    public bool IsLeading => _member.Leader is not null;

    /// <summary>Whether it can neither read nor write.</summary>
    private bool IsCutOff => _run.NowMs < Math.Max(_cutOff.UntilMs, _run.OutageUntilMs);

    public bool Reaches(int witness) => _run.NowMs >= _cutOff.UntilMs || witness < _cutOff.Witnesses;

    /// <summary>Cuts the member off from two or more witnesses while its handlers run on, freezes it, or holds back one stream.</summary>
    public void Stall(long untilMs)
    {
        List<RecordStream> streams = _run.Records.Streams;
        Life.WasStalled = true;
        switch (_run.Random.Next(streams.Count == 0 ? 2 : 3))
        {
            case 0:
                _cutOff = (_run.Random.Next(3), _run.Random.Next(4) == 0 ? _run.NowMs + 60_000 : untilMs);
                _run.CutOffUntilMs = Math.Max(_run.CutOffUntilMs, _cutOff.UntilMs);
                break;
            case 1:
                // A member that wakes may hear itself before it has read what it missed.
                _frozenUntilMs = untilMs;
                _deaf = (stream => stream != _stream, untilMs + _run.Random.Next(3000));
                break;
            default:
                _deaf = (streams[_run.Random.Next(streams.Count)].Equals, untilMs);
                break;
        }
    }

    public void JumpClock() => _skewMs = _run.Random.NextInt64(-_run.Plan.SkewMaxMs, _run.Plan.SkewMaxMs + 1);

    public void StopAt(long atMs) => _stopAtMs = Math.Min(_stopAtMs, atMs);

    public void Step()
    {
        if (_run.NowMs < _frozenUntilMs)
        {
            return;
        }

        _member.SetTime(_run.NowMs - Life.StartedAtMs, GroupPlan.EpochMs + _run.NowMs + _skewMs);
        Receive();
        if (!IsCutOff)
        {
            _handlers.Load();
            ReadAndWrite();
        }

        if (_run.NowMs >= _stopAtMs && Life.StoppedAtMs is null)
        {
            _member.Worker.Stop();
            _run.Checkers.OnStopped(Life);
        }

        if (!TryHandle())
        {
            Crash();
        }
        else if (_member.IsOver || _run.NowMs - Life.StoppedAtMs >= StopTimeoutMs)
        {
            End(isClean: _member.IsOver && !_member.Worker.HasUnsavedWork, closesCalls: true);
        }
        else
        {
            CheckFailures();
        }
    }

    /// <summary>The witnesses notice the end of a process, but not that of a machine.</summary>
    public void Crash() => End(isClean: false, closesCalls: _run.Random.Next(2) == 0);

    void ITunnelOutputs.Open(int witness, bool isProbe) => _calls[witness] = _run.Witnesses.Open(this, witness);

    void ITunnelOutputs.Close(int witness) => Close(witness);

    void ITunnelOutputs.Send(int witness, BidFrame bid) => _run.Witnesses.Send(_calls[witness]!, bid);

    void ITunnelOutputs.Send(FrameRoute route, GroupFrame frame)
    {
        if (frame is Answer { IsConfirmed: true } answer)
        {
            _run.Checkers.Leadership.OnActing(Life.Topic, answer.Term);
        }

        if (_calls[route.Witness] is { } call)
        {
            _run.Witnesses.Send(call, _run.Witnesses.Sign(frame, route.Caller));
        }
    }

    private void Close(int witness)
    {
        if (_calls[witness] is { } call)
        {
            _run.Witnesses.Send(call, null);
            _calls[witness] = null;
        }
    }

    private void Receive()
    {
        for (int witness = 0; witness < _calls.Length; witness++)
        {
            while (Reaches(witness) && _calls[witness] is { } call && call.Down.TryPeek(out (long DueMs, ITunnelReply?) next) && next.DueMs <= _run.NowMs)
            {
                Receive(witness, call.Down.Dequeue().Frame);
            }
        }
    }

    private void Receive(int witness, ITunnelReply? frame)
    {
        switch (frame)
        {
            case SeatFrame seat:
                _member.Tunnels!.OnSeat(witness, seat);
                break;
            case RelayFrame relay:
                _member.OnFrame(new FrameRoute(witness, relay.Caller), default, _run.Witnesses.Read(relay));
                break;
            case null:
                Close(witness);
                _member.Tunnels!.OnClosed(witness);
                break;
            default:
                break;
        }
    }

    /// <summary>Returns false if a job has crashed the process.</summary>
    private bool TryHandle()
    {
        // A handler may ask for a job before the member's loop has taken its turn.
        if (Life.StoppedAtMs is null && _run.Random.Next(2) == 0)
        {
            _handlers.Take();
        }

        Advance();
        if (Life.StoppedAtMs is null && !_handlers.TryStep())
        {
            return false;
        }

        Advance();
        return true;
    }

    private void Advance()
    {
        foreach (JobDelivery overrun in _member.Advance())
        {
            _handlers.OnOverrun(overrun);
        }

        _member.Worker.DeadLetters.Clear();
        if (_member.Leader is not { } leader)
        {
            _leading = null;
            return;
        }

        if (leader != _leading?.Leader)
        {
            if (_run.Plan.DeletesJobs && _run.HasFaults && _run.Random.Next(4) > 0)
            {
                Life.Topic.DeleteUpToRunningJob();
            }

            RecordFeed records = new(_run, leader, Life.Topic, stream => _run.NowMs < _deaf.UntilMs && _deaf.To(stream));
            _leading = (leader, records, new JobFeed(_run, leader.Intake, Life.Topic));
            if (_run.Plan.NamesSubjects)
            {
                leader.Intake.Subjects.OnClaim(SubjectClaim.Of(GroupPlan.Subjects));
            }
        }

        if (leader.Workers is { IsSafe: true, IsClosed: false })
        {
            _run.Checkers.Leadership.OnActing(Life.Topic, leader.Term.Id);
        }

        if (leader.Term.Phase == TermPhase.Leading && !IsCutOff)
        {
            _run.Checkers.Leadership.OnLeading(Life.Topic);
        }

        OutgoingRecord? record = leader.TryTakeRecord();
        while (leader.Duplicates.TryDequeue(out (JobId Id, object?) duplicate))
        {
            JobStory story = Life.Topic.Find(duplicate.Id).StoryIn(leader.Log.ProgressOf(Life.Topic.Subject).Generation);
            _run.Checkers.OnDuplicate(story);
            story.IsFinished = true;
        }

        if (record is not null)
        {
            _storing.Enqueue((new PendingRecord(_run, _stream, Life.Topic.Subject, record.Parts, Life) { Claim = record.Claim, Term = record.Term }, leader));
        }
    }

    private void ReadAndWrite()
    {
        while (_storing.TryPeek(out (PendingRecord Record, Leader) next) && next.Record.DueMs <= _run.NowMs)
        {
            StoreNext();
        }

        if (_leading is not var (leader, records, jobs))
        {
            return;
        }

        _run.Reports.OnStep(leader, Life.Topic);
        records.Step();
        jobs.Step();
        foreach (DyingJob dead in leader.DeadLetters.Count > 0 && _run.Random.Next(2) == 0 ? leader.DeadLetters.ToArray() : [])
        {
            bool isNeeded = leader.NeedsLetter(dead);
            if (isNeeded)
            {
                JobStory story = ((GroupJob)dead.Content).StoryIn(dead.Assignment.Ticket.Generation);
                HandlerCall? last = story.Calls.FindLast(
                    call => call.Process.Run == dead.Assignment.Worker.Run && call.Number == dead.Assignment.Ticket.Count + 1);
                _run.Checkers.OnDeadLetter(story, last, dead.Deliveries);
                _run.Operator.OnDeadLetter(Life.Topic, story.Job);
            }

            leader.OnDeadLetter(dead, isNeeded);
        }
    }

    private void CheckFailures()
    {
        if (Life.StoppedAtMs is not null)
        {
            return;
        }

        if (_member.Leader is { HasLostProgress: true })
        {
            _run.Checkers.OnLostProgress(Life);
            _run.Operator.OnLostProgress(Life.Topic);
            StopAt(_run.NowMs);
        }
        else if (_member.Leader is { IsAtGap: true })
        {
            _run.Operator.OnGap();
            StopAt(_run.NowMs);
        }
        else if (_member.Leader is { Intake.Subjects.AreRefused: true } || _member.Worker.IsRefused || (Life.HasTypo && _run.NowMs >= _run.Plan.TypoUntilMs))
        {
            StopAt(_run.NowMs);
        }
    }

    /// <summary>A record that is on its way is stored, cut short, or left in the journal for the next process.</summary>
    private void End(bool isClean, bool closesCalls)
    {
        while (_storing.Count > 0 && !IsCutOff && _run.Random.Next(2) == 0)
        {
            StoreNext();
        }

        if (_storing.TryPeek(out (PendingRecord Record, Leader) left) && _run.Plan.IsGroup && _stream.Journaled is null)
        {
            left.Record.StoreBeginning();
            _stream.Journaled = _run.Random.Next(2) == 0 ? left.Record : null;
        }

        for (int witness = 0; closesCalls && witness < _calls.Length; witness++)
        {
            Close(witness);
        }

        _run.Checkers.OnEnded(Life, isClean);
    }

    private void StoreNext()
    {
        (PendingRecord record, Leader writer) = _storing.Dequeue();
        _stream.Journaled?.Store();
        _stream.Journaled = null;
        record.Store();
        writer.OnStored();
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
}
