using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>Works out from the plan and the run's own records what retention may have deleted (S2).</summary>
internal sealed class RetentionBounds(RunFacts facts)
{
    /// <summary>A witness stores times rounded down by up to a second, and reads its clock once per tick.</summary>
    private const long ToleranceMilliseconds = 1_000;

    private readonly HashSet<BatchRef> _batches = [];
    private readonly Dictionary<Slot, long> _firstRecorded = [];
    private readonly Dictionary<Topic, long> _bytes = [];
    private readonly Dictionary<BatchRef, BatchStatement> _victims = []; // what a has published in its own topics

    public void OnRecord(WitnessRecord record)
    {
        if (facts.Plan.HasHostileOrganisation && record is BatchRecord { Batch.Statement.Statement: var statement }
            && IsOfVictim(statement.Header.Topic) && !IsOfGuest(statement.Header))
        {
            _victims[statement.Reference] = statement;
        }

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
        if (plan.HasConsumers && facts.Changes.Records.Exists(one => one.Kind == SeenRecord.Consumers && one.Name == log.Header.Topic.Name))
        {
            // The checker until-done watches the floors of such a topic.
            return null;
        }

        if (log.Header.Topic.Name.Split('/')[0] is "inbox" or "dead")
        {
            // The scenario that uses these topics has a checker for their floors.
            return null;
        }

        bool isOverSize = plan.HasHostileOrganisation
            ? IsOverShare(log.Header)
            : plan.RetainBytes > 0 && _bytes.GetValueOrDefault(log.Header.Topic) > plan.RetainBytes;
        return !log.Floor.IsFirst && !isOverSize && !IsOlder(log, log.Floor.Preceding, plan.RetainMilliseconds)
                ? $"has deleted the bodies below slot {log.Floor} of {log.Header.Id}, which its policy keeps (S2)"
            : !log.FirstKept.IsFirst && !IsOlder(log, log.FirstKept.Preceding, plan.RetainHistoryMilliseconds)
                ? $"has deleted the statements below slot {log.FirstKept} of {log.Header.Id}, which its policy keeps (S2)"
            : null;
    }

    private static bool IsOfVictim(Topic topic) => topic.Name is ['a', '/', ..] || topic.Name.StartsWith("topic-", StringComparison.Ordinal);

    private bool IsOfGuest(StreamHeader stream) =>
        facts.Changes.Records.Exists(record => record.Key == stream.Publisher && record.Name.EndsWith("@b", StringComparison.Ordinal));

    /// <summary>D8: guests take at most half of a topic's limit from its owner, and nothing of its share of the disk.</summary>
    private bool IsOverShare(StreamHeader stream)
    {
        if (IsOfGuest(stream))
        {
            return IsOfVictim(stream.Topic);
        }

        long all = _victims.Values.Sum(batch => (long)batch.Body.Length);
        long here = _victims.Values.Where(batch => batch.Header.Topic == stream.Topic).Sum(batch => (long)batch.Body.Length);
        return (IsOfVictim(stream.Topic) && all > DirectoryWorld.DiskBytes)
            || (stream.Topic.Name is ['a', '/', ..] && here > DirectoryWorld.TopicBytes / 2);
    }

    private bool IsOlder(StreamLog log, Sequence slot, int milliseconds)
    {
        long age = (facts.Now - _firstRecorded.GetValueOrDefault(new Slot(log.Header.Id, slot))) / 1_000_000;
        bool isClockUneven = facts.Plan.HasClockJumps || facts.Plan.PausePpm > 0;
        return milliseconds > 0
            && (isClockUneven || age + ToleranceMilliseconds + facts.Plan.TickMilliseconds >= milliseconds);
    }
}
