using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Q2: no leader acts once a later one has, and a member that reaches the witnesses soon has a leader that does too.</summary>
internal sealed class Leadership(GroupRun run) : GroupChecker(run, "order", "leadership")
{
    /// <summary>Each of several elections may be spoilt by a candidate that reaches only two witnesses.</summary>
    private const long LeaderlessMaxMs = 45_000;

    private readonly Dictionary<JobTopic, TermId> _newest = [];
    private readonly HashSet<TermId> _seen = [];
    private readonly Dictionary<JobTopic, long> _ledAtMs = [];

    /// <summary>A leader would hand out a job now, or has confirmed a worker.</summary>
    public void OnActing(JobTopic topic, TermId term)
    {
        TermId newest = _newest.GetValueOrDefault(topic);
        bool isNew = _seen.Add(term);
        if (Plan.IsGroup && term < newest && !Run.Checkers.HasMissedRecords && (!isNew || IsStored(newest)))
        {
            Fail($"The leader of the term {term.Counter} acted after that of the term {newest.Counter}.");
        }

        _newest[topic] = term;
    }

    /// <summary>A leader reaches all witnesses.</summary>
    public void OnLeading(JobTopic topic) => _ledAtMs[topic] = NowMs;

    public override void OnTick()
    {
        foreach (ProcessLife process in Run.Checkers.Processes.Where(process => process is { StoppedAtMs: null, WasStalled: false }))
        {
            long sinceMs = Math.Max(Math.Max(process.StartedAtMs, Run.OutageUntilMs), _ledAtMs.GetValueOrDefault(process.Topic));
            if (NowMs - sinceMs > LeaderlessMaxMs)
            {
                Fail($"A member that reaches all witnesses has had no such leader for {LeaderlessMaxMs} ms.");
            }
        }
    }

    /// <summary>Nobody can know of a term once retention has deleted every record that names it or a later one.</summary>
    private bool IsStored(TermId term) =>
        Run.Records.Streams.Any(stream => stream.Messages.Skip(stream.Floor).Any(stored => stored.Message.Term.Highest >= term.Counter));
}
