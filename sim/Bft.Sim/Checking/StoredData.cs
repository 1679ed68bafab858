using Bft.Node;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// Reads back what witnesses store: after each start, at the end, and from a copy of a disk whose power is cut at the
/// end. Everything must verify, and nothing durable may be missing. Only retention may delete anything.
/// </summary>
internal sealed class StoredData : Checker
{
    private readonly SortedDictionary<int, DurableRecords> _records = [];

    public override string Name => "stored-data";

    /// <summary>After a fork, a stored batch need not follow from the one before it.</summary>
    public override bool HoldsBeyondModel => false;

    private ReadBack Reader => field ??= new ReadBack(Facts);

    private RetentionBounds Retention => field ??= new RetentionBounds(Facts);

    public override void OnRecord(int witness, WitnessRecord record)
    {
        RecordsOf(witness).Append(record);
        Retention.OnRecord(record);
    }

    public override void OnSealed(int witness, ulong mark) => RecordsOf(witness).Seal(mark);

    public override void OnDurable(int witness, ulong mark) => RecordsOf(witness).Durable(mark);

    public override void OnReplayed(int witness, ulong mark, bool isDiskLost) =>
        RecordsOf(witness).Restart(isDiskLost ? 0 : Facts.IsCorrect(witness) ? ulong.MaxValue : mark);

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is FloorFrame { Slot: var floor } && Facts.IsCorrect(from))
        {
            RecordsOf(from).OnFloorShown(floor);
        }
        else if (frame is RecallFrame recall && Facts.IsCorrect(from))
        {
            SeenRoot? shown = Facts.Sightings.Bundle(recall.Bundle.Span)?.Root;
            if ((shown?.Run ?? 0, shown?.Mark ?? 0).CompareTo(RecordsOf(from).LastRootOf(to, Facts.EpochOf(from))) < 0)
            {
                Fail($"{NameOf(from)} shows {NameOf(to)} an older root of it than one that it stores (W9).", from, to);
            }
        }
    }

    public override void OnStarted(int party)
    {
        if (_records.ContainsKey(party) && Facts.ContentsOf(party) is { } contents)
        {
            Judge(party, "after its start", RecordsOf(party).FindMissing(contents));

            // Reading a damaged record would report it, which is the work of the witness's own scrub.
            if (!MayBeDamaged(party))
            {
                Facts.ReadStores(() => Read(party, "after its start", contents));
            }
        }
    }

    public override void OnEnd()
    {
        foreach (int witness in _records.Keys)
        {
            if (Facts.ContentsOf(witness) is { } contents)
            {
                Read(witness, "at the end", contents);
            }
        }

        // A replay is expensive, so each run tries one witness.
        int[] correct = [.. _records.Keys.Where(Facts.IsCorrect)];
        if (correct.Length > 0)
        {
            CutPower(correct[Facts.Plan.ChaosMilliseconds % correct.Length]);
        }
    }

    private void CutPower(int witness)
    {
        try
        {
            if (Facts.ContentsAfterPowerCut(witness) is { } contents)
            {
                Judge(witness, "after a power cut", RecordsOf(witness).FindMissing(contents));
                Read(witness, "after a power cut", contents);
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Judge(witness, "after a power cut", $"cannot read its journal: {error.Message}");
        }
    }

    private void Read(int witness, string when, WitnessContents contents)
    {
        foreach (StreamLog log in contents.Store.Streams)
        {
            string? fault = Reader.FindFault(log, MayBeDamaged(witness));
#if PLANTED
            fault ??= Crypto.Planted.Is("canary-stored-data") ? "stores a canary" : null;
#endif
            Judge(witness, when, fault ?? Retention.FindFault(log));
        }
    }

    private bool MayBeDamaged(int witness) => Facts.Plan.StoreRotPpm > 0 || !Facts.IsCorrect(witness);

    private void Judge(int witness, string when, string? fault)
    {
        if (fault is not null)
        {
            Fail($"{NameOf(witness)}, {when}, {fault}.", witness);
        }
    }

    private DurableRecords RecordsOf(int witness)
    {
        if (!_records.TryGetValue(witness, out DurableRecords? records))
        {
            _records.Add(witness, records = new DurableRecords(Facts));
        }

        return records;
    }
}
