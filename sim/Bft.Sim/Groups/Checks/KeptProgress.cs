namespace Bft.Sim.Groups;

/// <summary>Promise 5: a group never starts over by itself, and it loses no progress under a retention that fits.</summary>
/// <remarks>
/// A retention by bytes fits if it holds a snapshot of each member and two more, and the records that are written while
/// one is on its way. A retention by age fits if it is at least 30 s, and the group or its witnesses are never down for a third of it.
/// </remarks>
internal sealed class KeptProgress(GroupRun run) : GroupChecker(run, "durability", "kept-progress")
{
    private long _snapshotBytes;
    private long _recordBytes;
    private long _upAtMs;
    private long _downMs;

    /// <summary>Whether the retention of the group's topic has fitted so far.</summary>
    public bool Fits => !(Plan.Settings.Retention.Bytes < (Plan.Members + 2) * (_snapshotBytes + (6 * _recordBytes)))
        && !(Plan.Settings.Retention.AgeMs < Math.Max(30_000, 3 * (_downMs + (2 * Plan.SkewMaxMs))));

    public void OnWritten(int bytes, bool isSnapshot) =>
        _ = isSnapshot ? _snapshotBytes = Math.Max(_snapshotBytes, bytes) : _recordBytes = Math.Max(_recordBytes, bytes);

    public override void OnDelivered(HandlerCall call)
    {
        if (call.Story.SavedAtMs < call.Process.StartedAtMs)
        {
            Fail($"Job {call.Story.Job} came again in a member that started after the job was saved as finished.");
        }
    }

    public override void OnTick()
    {
        bool isUp = Run.Checkers.Processes.Exists(process => process.EndedAtMs is null && NowMs - Math.Max(process.StartedAtMs, Run.OutageUntilMs) > 2000);
        _upAtMs = isUp ? NowMs : _upAtMs;
        _downMs = Math.Max(_downMs, NowMs - _upAtMs);
    }

    public void OnLost(ProcessLife process)
    {
        if (!Plan.HasStalls && Fits)
        {
            Fail($"A member stopped for lost progress, although the group was connected and its retention fitted.");
        }
    }
}
