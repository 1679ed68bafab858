namespace Bft.Sim.Groups;

/// <summary>Q6: however a worker stalls, it begins no delivery that the group has given up, and so none out of its key's order.</summary>
internal sealed class TimelyStarts(GroupRun run) : GroupChecker(run, "order", "timely-starts")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (call.Story.Mark.Count >= call.Number && call.Story.Holders.Any(one => (one.Run, one.Count) == (call.Process.Run, call.Number - 1))
            && !Run.Checkers.HasMissedRecords && call.Story.Generation == call.Process.Topic.Generation)
        {
            Fail($"Delivery {call.Number} of job {call.Story.Job} began after the group had counted it as crashed.");
        }
    }
}
