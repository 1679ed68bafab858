namespace Bft.Sim.Groups;

/// <summary>Promise 1: an acknowledged job comes again only if a crash came before the acknowledgement was saved.</summary>
internal sealed class DurableAcks(GroupRun run) : GroupChecker(run, "no-duplication", "durable-acks")
{
    public override void OnDelivered(HandlerCall call)
    {
        // A member that was cut off may miss a late acknowledgement, but then it knows that the job has run before.
        // That needs the others to know of it, which a newcomer does only from its records.
        bool mayBeUnknown = NowMs - Run.Records.LeaseDeletedAtMs <= GroupPlan.SilenceMs;
        if (call is { Number: 1, Story.Calls.Count: > 0 } && call.Story.Generation == call.Process.Topic.Generation
            && !mayBeUnknown && NowMs - call.Story.SavedAtMs > Plan.HeardWithinMs)
        {
            Fail($"Job {call.Story.Job} came again without a mark, long after its acknowledgement was saved.");
        }

        if (!IsConnected(call))
        {
            return;
        }

        if (NowMs - call.Story.SavedAtMs > Plan.HeardWithinMs)
        {
            Fail($"Job {call.Story.Job} came again although every member had heard that it is finished.");
        }

        // A job whose time had ended may be on its way to another handler when the late acknowledgement comes.
        if (call.Story.Calls.Exists(ack => ack is { Outcome: Outcome.Acked, IsForgotten: false } && (Plan.Settings.AwaitsHandlers || !ack.IsCancelled)))
        {
            Fail($"Job {call.Story.Job} came again although it was acknowledged, and no crash had lost that.");
        }
    }

    public override void OnEnded(ProcessLife process)
    {
        if (!process.HasCrashed && process.Calls.Find(call => call is { Outcome: Outcome.Acked, Story.SavedAtMs: null }
            && call.Story.Generation == process.Topic.Generation) is { } unsaved)
        {
            Fail($"A member stopped cleanly without saving that job {unsaved.Story.Job} was acknowledged.");
        }
    }
}
