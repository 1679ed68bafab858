using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>D6, D7: the hostile organisation b gets only its share of a witness's memory, and of its time for changes.</summary>
internal sealed class DirectoryShares : Checker
{
    /// <summary>The least memory that a name in a list can take.</summary>
    private const int NameBytes = 40;

    /// <summary>Half of the work of so many ticks is more than any change of a causes.</summary>
    private const int TicksMax = 10;

    private readonly Dictionary<int, (int Read, int Ticks)> _waits = [];

    public override string Name => "shares";

    public override bool HoldsBeyondModel => false;

    public override void OnCrashed(int party) => _waits.Remove(party);

    /// <summary>The share is half of the memory. Changes that different witnesses have admitted may add up above that.</summary>
    public override void OnRules(int party, AppliedRules applied)
    {
        int bytes = NameBytes * Facts.Changes.Records
            .Where(record => record.Organisation == "b" && OwnRules.Covers(applied.Tips, record.Slot))
            .Sum(record => record.Publishers.Length);
        if (bytes > DirectoryWorld.MemoryBytes)
        {
            Fail($"{NameOf(party)} keeps at least {bytes} bytes of the records of b (D7).", party);
        }
    }

    public override void OnClock(int witness, long milliseconds)
    {
        // A change that is damaged or in the object store is read later.
        if (Facts.Plan is not { StoreRotPpm: 0, LocalBytes: 0 } || !Facts.IsCorrect(witness)
            || Facts.Changes.Rules.GetValueOrDefault(witness) is not { Organisations: [var victim, ..] } rules)
        {
            return;
        }

        Slot[] changes = [.. Facts.Changes.Batches.Where(batch => victim.Admins.Contains(batch.Statement.Statement.Header.Publisher))
            .Select(batch => batch.Reference.Slot)];
        int read = changes.Count(rules.HasRead);
        bool isWaiting = changes.Any(slot => !rules.HasRead(slot) && Facts.StoredTip(witness, slot.Stream)?.Sequence >= slot.Sequence);
        (int readBefore, int ticks) = _waits.GetValueOrDefault(witness);
        _waits[witness] = (read, isWaiting && read == readBefore ? ticks + 1 : 0);
        if (_waits[witness].Ticks > TicksMax)
        {
            Fail($"{NameOf(witness)} has applied none of the stored changes of a for {TicksMax} ticks (D6).", witness);
        }
    }
}
