using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Passes the group's topic on to one leader: its history, new records, gaps, and the searches it asks for.</summary>
internal sealed class RecordFeed(GroupRun run, Leader leader, JobTopic jobs, Predicate<RecordStream> isHeldBack)
{
    private readonly int[] _history = Ends(run);
    private readonly int[] _floors = [.. run.Records.Streams.Select(stream => stream.Floor)];
    private readonly List<int> _next = [];
    private (long Number, int[] Ends)? _search;
    private long _searched;

    public bool HasHistory { get; private set; }

    public void Step()
    {
        for (int s = 0; s < run.Records.Streams.Count; s++)
        {
            if (s == _next.Count)
            {
                _next.Add(0);
            }

            RecordStream stream = run.Records.Streams[s];
            if (_next[s] < stream.Messages.Count && !isHeldBack(stream))
            {
                Hear(s, stream);
            }
        }

        if (!HasHistory && HasReached(_history))
        {
            HasHistory = true;
            leader.OnHistoryRead(hasJobs: jobs.HasJobsAt(run.NowMs));
        }

        if (_search is { } search && HasReached(search.Ends))
        {
            _searched = search.Number;
            _search = null;
            leader.OnSearched(search.Number);
        }

        _search ??= leader.Term.Searches > _searched ? (leader.Term.Searches, Ends(run)) : null;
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
            leader.OnGap(stream.Key, stream.Messages[stream.Floor - 1].Message.Sequence + 1);
        }

        for (; _next[s] < stream.Messages.Count && stream.Messages[_next[s]].AtMs <= upToMs; _next[s]++)
        {
            run.Checkers.Costs.OnRead();
            bool isLive = s >= _history.Length || _next[s] >= _history[s];
            if (!leader.OnMessage(stream.Messages[_next[s]].Message, isLive) && !run.Operator.WritesTo(stream))
            {
                run.Checkers.Report(new ModelViolation("durability", "kept-progress", "A leader took a whole record for malformed."));
            }
        }
    }
}
