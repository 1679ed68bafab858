using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Passes the group's topic on to one member: its history, new records, gaps, and the catch-ups it asks for.</summary>
internal sealed class RecordFeed(GroupRun run, QueueMember member, JobTopic jobs)
{
    private readonly int[] _history = Ends(run);
    private readonly int[] _floors = [.. run.Records.Streams.Select(stream => stream.Floor)];
    private readonly List<int> _next = [];
    private (Predicate<RecordStream> To, long UntilMs) _deaf = (_ => false, 0);
    private (long Number, int[] Ends)? _catchUp;
    private long _caughtUp;

    public bool HasHistory { get; private set; }

    /// <summary>Holds back some streams.</summary>
    public void Deafen(Predicate<RecordStream> to, long untilMs) => _deaf = (to, untilMs);

    public void Step()
    {
        for (int s = 0; s < run.Records.Streams.Count; s++)
        {
            if (s == _next.Count)
            {
                _next.Add(0);
            }

            RecordStream stream = run.Records.Streams[s];
            if (_next[s] < stream.Messages.Count && (!_deaf.To(stream) || _deaf.UntilMs <= run.NowMs))
            {
                Hear(s, stream);
            }
        }

        if (!HasHistory && HasReached(_history))
        {
            HasHistory = true;
            member.OnHistoryRead(hasJobs: jobs.HasJobsAt(run.NowMs));
        }

        if (_catchUp is { } catchUp && HasReached(catchUp.Ends))
        {
            (_caughtUp, _catchUp) = (catchUp.Number, null);
            member.OnCaughtUp(catchUp.Number);
        }

        _catchUp ??= member.CatchUps > _caughtUp ? (member.CatchUps, Ends(run)) : null;
    }

    private static int[] Ends(GroupRun run) => [.. run.Records.Streams.Select(stream => stream.Messages.Count)];

    private bool HasReached(int[] ends) => Enumerable.Range(0, ends.Length).All(s => _next[s] >= ends[s]);

    private void Hear(int s, RecordStream stream)
    {
        long upToMs = run.NowMs - (run.Plan.IsGroup ? run.Random.NextInt64(run.Plan.DelayMaxMs) : 0);
        if (_next[s] < stream.Floor)
        {
            run.Checkers.HasMissedRecords |= stream.Floor > (s < _floors.Length ? _floors[s] : 0);
            _next[s] = stream.Floor;
            member.OnGap(stream.Key, stream.Messages[stream.Floor - 1].Message.Sequence + 1);
        }

        for (; _next[s] < stream.Messages.Count && stream.Messages[_next[s]].AtMs <= upToMs; _next[s]++)
        {
            bool isLive = s >= _history.Length || _next[s] >= _history[s];
            if (!member.OnMessage(stream.Messages[_next[s]].Message, isLive) && !run.Operator.WritesTo(stream))
            {
                run.Checkers.Report(new ModelViolation("durability", "kept-progress", "A member took a whole record for malformed."));
            }
        }
    }
}
