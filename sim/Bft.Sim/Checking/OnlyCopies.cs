using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>S2: a witness deletes a body only after a quorum of some committee has stored its slot, counting the faulty members.</summary>
internal sealed class OnlyCopies : Checker
{
    private readonly Dictionary<(int Witness, StreamId Stream), Sequence> _ends = [];
    private readonly Dictionary<StreamId, Sequence> _checkedFloors = [];

    public override string Name => "durability";

    public override bool HoldsBeyondModel => false;

    // A record counts, because a tip that a crash hid from the checkers may have been durable.
    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (((record as CertificateRecord)?.Certificate ?? (record as JumpRecord)?.Certificate) is { Batch: var tip }
            && tip.Sequence >= _ends.GetValueOrDefault((witness, tip.Stream)))
        {
            _ends[(witness, tip.Stream)] = tip.Sequence.Following;
        }
    }

    public override void OnClock(int witness, long milliseconds)
    {
        foreach (StreamLog log in Facts.IsCorrect(witness) ? Facts.ContentsOf(witness)?.Store.Streams ?? [] : [])
        {
            if (log.Floor.IsFirst || log.Floor <= _checkedFloors.GetValueOrDefault(log.Header.Id))
            {
                continue;
            }

            _checkedFloors[log.Header.Id] = log.Floor;
            if (!Enumerable.Range(0, Facts.Plan.Changes + 1).Any(epoch => IsCopied(Facts.MembersOf((uint)epoch)!, log)))
            {
                Fail($"{NameOf(witness)} has deleted the bodies below slot {log.Floor} of {log.Header.Id}, which no quorum has stored (S2).", witness);
            }
        }
    }

    private bool IsCopied(Membership members, StreamLog log) =>
        members.Members.Count(member => !Facts.IsCorrect(member) || _ends.GetValueOrDefault((member, log.Header.Id)) >= log.Floor) >= members.Quorum;
}
