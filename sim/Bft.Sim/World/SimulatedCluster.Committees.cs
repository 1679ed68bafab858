using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Sim;

// The committees of a run, and the budget of faults in each.
internal sealed partial class SimulatedCluster
{
    public CommitteeSchedule Schedule { get; }

    public Operators Operators { get; }

    public TakeOverFaults TakeOverFaults => field ??= new TakeOverFaults(this);

    /// <summary>A key that no cluster.yaml lists.</summary>
    public ISigner Stranger => field ??= NewSigner(OutsiderNumber - 1);

    public FairVote? VoteCheck => field ??= Checks.OfType<FairVote>().FirstOrDefault();

    public override bool AreChangesDone => Operators.IsDone;

    public override int Era => Operators.Newest.Restores.Count;

    public override int EraOf(uint epoch) => Schedule.Restores.Count(restore => restore <= epoch);

    public override Membership? MembersOf(uint epoch) => epoch < Schedule.Committees.Count ? Schedule.Committees[(int)epoch] : null;

    public override PublicKey KeyOf(int witness, uint epoch) => Schedule.SignerOf(witness, epoch).PublicKey;

    public override uint EpochOf(int party) => _parties[party].Known?.Epoch.Value ?? 0;

    /// <summary>It is correct, and is not left out when the core heals.</summary>
    public override bool IsReliable(int party) => !_faulty.Contains(party) && !_outside.Contains(party);

    /// <summary>Tells whether every committee of a witness can bear its fault, beside those that it has.</summary>
    public bool MayFail(Party witness) => Schedule.Committees.All(members =>
        !members.Contains(witness.Identity) || members.Members.Count(member => !IsReliable(member) || LeavesDamaged(member)) < members.FaultyMax);

    /// <summary>While faults pause, only the witnesses that are left out for ever stay cut off.</summary>
    public void PauseFaults(bool isPaused)
    {
        Faults.IsPaused = isPaused;
        Network.IsPaused = isPaused;
        foreach (Party one in isPaused && !IsHealed ? All : [])
        {
            foreach (Party other in All)
            {
                Network.Mend(one.Id, other.Id);
            }
        }
    }

    public void OnAdopted(Party party, Committee committee)
    {
        Simulation.Note(TraceKind.Note, party.Id, $"epoch {committee.Epoch.Value}: {string.Join(' ', committee.Members.Select(member => $"W{member}"))}");
        ChecksOf(party).ForEach(check => check.OnAdopted(party.Id, committee));
        TakeOverFaults.OnAdopted(committee.Epoch.Value);
    }

    /// <summary>A leaver repairs nothing any more, so its damaged records are a fault of its committee.</summary>
    private bool LeavesDamaged(int witness) => Faults.Rotting == witness && !Schedule.Committees[^1].Contains(witness);

    private ISigner NewKeyOf(int witness)
    {
        ISigner signer = NewSigner(OutsiderNumber + _byKey.Count);
        _byKey.Add(signer.PublicKey, witness);
        return signer;
    }
}
