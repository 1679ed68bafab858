using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Checks one property. It is told of each event before the event enters the jobs' stories.</summary>
/// <param name="run">The run.</param>
/// <param name="checker">The name that decides the exit code.</param>
/// <param name="property">The property's name.</param>
internal abstract class GroupChecker(GroupRun run, string checker, string property)
{
    protected GroupRun Run => run;

    protected GroupPlan Plan => run.Plan;

    protected long NowMs => run.NowMs;

    public virtual void OnDelivered(HandlerCall call)
    {
    }

    /// <param name="story">The job.</param>
    /// <param name="last">The delivery that failed, or null if crashes made it a dead letter.</param>
    /// <param name="count">The deliveries that the dead letter states.</param>
    public virtual void OnDeadLetter(JobStory story, HandlerCall? last, int count)
    {
    }

    /// <summary>A stored record says that a job is finished.</summary>
    public virtual void OnSaved(JobStory story, ProcessLife? writer, bool isSnapshot)
    {
    }

    /// <summary>A record was stored. The writer is null for an operator.</summary>
    public virtual void OnRecord(ProcessLife? writer, ProgressRecord record)
    {
    }

    public virtual void OnEnded(ProcessLife process)
    {
    }

    /// <summary>Is called twice in a second.</summary>
    public virtual void OnTick()
    {
    }

    /// <summary>Tells whether the group is connected, and no reset is still on its way to the delivering member.</summary>
    protected bool IsConnected(HandlerCall call) => run.Checkers.IsConnected && call.Story.Generation == call.Process.Topic.Generation;

    protected void Fail(FormattableString text) =>
        run.Checkers.Report(new ModelViolation(
            checker, property, FormattableString.Invariant($"At {NowMs} ms: ") + FormattableString.Invariant(text)));
}
