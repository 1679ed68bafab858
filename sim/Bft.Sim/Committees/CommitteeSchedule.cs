using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>The committees that a run goes through, with their keys and their Byzantine members. The seed decides them.</summary>
internal sealed class CommitteeSchedule
{
    private const int Entity = 59;
    private const int SizeMax = 7;
    private const int Tries = 40;

    private readonly RunPlan _plan;
    private readonly List<Membership> _committees = [];
    private readonly List<ISigner[]> _signers = []; // by epoch and witness
    private readonly List<int> _byzantine = [];
    private readonly SortedSet<uint> _restores = [];

    /// <param name="plan">The plan.</param>
    /// <param name="choices">The run's chance.</param>
    /// <param name="firstSigners">The first key of each witness.</param>
    /// <param name="firstByzantine">The Byzantine members of the first committee.</param>
    /// <param name="newSigner">Makes another key for a witness.</param>
    public CommitteeSchedule(RunPlan plan, Choices choices, ISigner[] firstSigners, IEnumerable<int> firstByzantine, Func<int, ISigner> newSigner)
    {
        _plan = plan;
        _byzantine.AddRange(firstByzantine);
        _committees.Add(new Membership([.. Enumerable.Range(0, plan.Witnesses)]));
        _signers.Add(firstSigners);
        while (_committees.Count <= plan.Changes)
        {
            Lot lot = choices.Next(ChoiceStream.Plan, Entity);
            Membership last = _committees[^1];
            if (plan.HasRestores && (lot.Below(2) == 0 || (_committees.Count == plan.Changes && _restores.Count == 0)))
            {
                _restores.Add((uint)_committees.Count);
                _committees.Add(last);
                _signers.Add(_signers[^1]);
                continue;
            }

            Membership next = DrawNext(last, ref lot);
            int rotatedPpm = next.Members.SequenceEqual(last.Members) ? lot.Of([400_000, 1_000_000]) : lot.Of([0, 0, 400_000]);
            ISigner[] signers = [.. _signers[^1]];
            foreach (int witness in next.Members.Where(last.Contains).Except(_byzantine))
            {
                signers[witness] = lot.Chance(rotatedPpm) ? newSigner(witness) : signers[witness];
            }

            _committees.Add(next);
            _signers.Add(signers);
        }
    }

    /// <summary>The committees by epoch.</summary>
    public IReadOnlyList<Membership> Committees => _committees;

    public IReadOnlyList<int> Byzantine => _byzantine;

    /// <summary>The epochs that begin with a restore.</summary>
    public IReadOnlySet<uint> Restores => _restores;

    public ISigner SignerOf(int witness, uint epoch) => _signers[(int)epoch][witness];

    /// <summary>Returns the signer of a key that a witness has in some epoch.</summary>
    public ISigner? SignerOf(int witness, PublicKey key) =>
        _signers.Select(signers => signers[witness]).FirstOrDefault(signer => signer.PublicKey == key);

    /// <summary>The witnesses that join in the epoch after this one.</summary>
    public IEnumerable<int> JoinersAfter(uint epoch) =>
        _committees.ElementAtOrDefault((int)epoch + 1)?.Members.Except(_committees[(int)epoch].Members) ?? [];

    /// <summary>Returns the next change. Its variants differ in an address only, so the schedule holds whichever wins.</summary>
    public CommitteeChange ChangeAfter(Committee present, int variant)
    {
        uint epoch = present.Epoch.Value + 1;
        return CommitteeChange.Create(present, _committees[(int)epoch].Members.Select(witness => new CommitteeMember(
            new WitnessIndex(witness), SignerOf(witness, epoch).PublicKey, $"https://w{witness}:{1 + variant}", default)));
    }

    private Membership DrawNext(Membership last, ref Lot lot)
    {
        int[] unused = [.. Enumerable.Range(0, _plan.AllWitnesses).Where(witness => !_committees.Exists(each => each.Contains(witness)))];
        for (int i = 0; i < Tries; i++)
        {
            (int leaving, int joining) = lot.Below(7) switch
            {
                _ when _plan.ReplacedPerChange > 0 => (_plan.ReplacedPerChange, _plan.ReplacedPerChange),
                0 => (0, 0),
                1 => (0, 1 + lot.Below(3)),
                2 => (1 + lot.Below(3), 0),
                3 => (1, 1),
                4 => (1 + lot.Below(3), 1 + lot.Below(3)),
                _ => (last.Count, CommitteeSize.Min + (lot.Below(3) * lot.Below(2))),
            };
            List<int> staying = [.. last.Members];
            while (staying.Count > Math.Max(0, last.Count - leaving))
            {
                staying.RemoveAt(lot.Below(staying.Count));
            }

            Membership next = new([.. staying, .. unused.Take(joining)]);
            int wanted = _plan.Byzantine.Count >= _plan.FaultyMax ? next.FaultyMax : Math.Min(_plan.Byzantine.Count, next.FaultyMax);
            int missing = wanted - next.CountOf(_byzantine);
            if (joining <= unused.Length && next.Count >= CommitteeSize.Min && next.Count <= Math.Max(SizeMax, last.Count) && missing >= 0 && missing <= joining)
            {
                _byzantine.AddRange(unused.Skip(lot.Below(joining - missing + 1)).Take(missing));
                return next;
            }
        }

        return last;
    }
}
