using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>U3: no correct witness deletes a batch that a named consumer still needs, and no reader skips one.</summary>
internal sealed class UntilDone : Checker
{
    public const string Deleted = "finished batch deleted (U3)";

    private readonly Dictionary<(string Consumer, StreamId Stream), ulong> _done = [];
    private readonly Dictionary<StreamId, ulong> _floors = [];
    private readonly List<(SeenRecord Record, long CompleteAt)> _named = [];

    public override string Name => "until-done";

    public override bool HoldsBeyondModel => false;

    private TopicHistory History => field ??= new TopicHistory(Facts);

    private IEnumerable<SeenRecord> Published => Facts.Changes.Records.Where(record => record.Kind == SeenRecord.Consumers);

    public IEnumerable<Slot> EndsIn(Topic topic) =>
        History.Streams.Where(stream => stream.Header!.Topic == topic).Select(stream => new Slot(stream.Id, new Sequence(stream.End)));

    /// <summary>A consumer needs nothing below these slots any more.</summary>
    public void OnDone(string consumer, IEnumerable<Slot> ends)
    {
#if PLANTED
        ends = Crypto.Planted.Is("canary-until-done") ? [] : ends;
#endif
        foreach (Slot end in ends)
        {
            _done[(consumer, end.Stream)] = Math.Max(_done.GetValueOrDefault((consumer, end.Stream)), end.Sequence.Value);
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (Facts.Plan.HasConsumers)
        {
            History.OnRecord(record);
        }
    }

    public override void OnStored(int witness, StoredTip tip)
    {
        if (Facts.Plan.HasConsumers)
        {
            History.OnStored(witness, tip);
        }
    }

    public override void OnChangeComplete(int admin, Slot change) =>
        _named.AddRange(Published.Where(record => record.Slot == change).Select(record => (record, Facts.Now)));

    public override void OnSkipped(int receiver, Skipped skipped) => Check(receiver, skipped.Stream, skipped.Floor.Value);

    public override void OnClock(int witness, long milliseconds)
    {
        if (!Facts.Plan.HasConsumers || !Facts.IsCorrect(witness) || Facts.ContentsOf(witness) is not { } contents)
        {
            return;
        }

        foreach (StreamLog log in contents.Store.Streams.Where(log => log.Floor.Value > _floors.GetValueOrDefault(log.Header.Id)))
        {
            _floors[log.Header.Id] = log.Floor.Value;
            if (!Facts.Snapshots.IsLost(log.Header))
            {
                Check(witness, log.Header.Id, log.Floor.Value);
            }
        }
    }

    /// <summary>A consumer counts for the batches after the command that names it, unless a later record leaves it out.</summary>
    private void Check(int party, StreamId id, ulong floor)
    {
        if (History.Find(id) is not { } stream)
        {
            return;
        }

        long certifiedAt = stream.CertifiedAt.ElementAtOrDefault((int)floor - 1);
        IEnumerable<string> consumers =
            from named in _named
            where named.Record.Name == stream.Header!.Topic.Name && named.CompleteAt < certifiedAt
            from consumer in named.Record.Readers
            where Published.All(other => other.Name != named.Record.Name || other.Version < named.Record.Version || other.Readers.Contains(consumer))
            select consumer;
        foreach (string consumer in consumers)
        {
            Facts.Probe(Deleted, party);
            if (floor > _done.GetValueOrDefault((consumer, id)))
            {
                Fail($"{NameOf(party)} has deleted or skipped slot {floor - 1} of {id}, which {consumer} still needs (U3).", party);
            }
        }
    }
}
