using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Sim;

/// <summary>Works out from the plan and the run's own records what retention may have deleted (S2).</summary>
internal sealed class RetentionBounds(RunFacts facts)
{
    /// <summary>A witness stores times rounded down by up to a second, and reads its clock once per tick.</summary>
    private const long ToleranceMilliseconds = 1_000;

    private readonly HashSet<BatchRef> _batches = [];
    private readonly Dictionary<Slot, long> _firstRecorded = [];
    private readonly Dictionary<Topic, long> _bytes = [];

    public void OnRecord(WitnessRecord record)
    {
        if (record is BatchRecord { Batch: var batch } && _batches.Add(batch.Reference))
        {
            Topic topic = batch.Statement.Statement.Header.Topic;
            _bytes[topic] = _bytes.GetValueOrDefault(topic) + batch.Body.Length;
            _firstRecorded.TryAdd(batch.Reference.Slot, facts.Now);
        }
    }

    public string? FindFault(StreamLog log)
    {
        RunPlan plan = facts.Plan;
        bool isOverSize = plan.RetainBytes > 0 && _bytes.GetValueOrDefault(log.Header.Topic) > plan.RetainBytes;
        return !log.Floor.IsFirst && !isOverSize && !IsOlder(log, log.Floor.Preceding, plan.RetainMilliseconds)
                ? $"has deleted the bodies below slot {log.Floor} of {log.Header.Id}, which its policy keeps (S2)"
            : !log.FirstKept.IsFirst && !IsOlder(log, log.FirstKept.Preceding, plan.RetainHistoryMilliseconds)
                ? $"has deleted the statements below slot {log.FirstKept} of {log.Header.Id}, which its policy keeps (S2)"
            : null;
    }

    private bool IsOlder(StreamLog log, Sequence slot, int milliseconds)
    {
        long age = (facts.Now - _firstRecorded.GetValueOrDefault(new Slot(log.Header.Id, slot))) / 1_000_000;
        bool isClockUneven = facts.Plan.HasClockJumps || facts.Plan.PausePpm > 0;
        return milliseconds > 0
            && (isClockUneven || age + ToleranceMilliseconds + facts.Plan.TickMilliseconds >= milliseconds);
    }
}
