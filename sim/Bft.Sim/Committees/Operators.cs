using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>The operators of all witnesses. They start followers, approve changes, and switch leavers off.</summary>
internal sealed class Operators(SimulatedCluster cluster)
{
    private const int Entity = 58;
    private const long Millisecond = 1_000_000;
    private const long StepNanoseconds = 60 * Millisecond;
    private const long AttemptNanoseconds = 3_000 * Millisecond;

    private readonly SortedDictionary<int, CommitteeReport> _reports = [];
    private readonly List<Votes> _proposals = [];
    private long _dueAt = -1;
    private long _proposeAt = -1;
    private long _quarrelUntil;

    /// <summary>The newest committee that a witness which follows the protocol has reported.</summary>
    public Committee Newest { get; private set; } = cluster.Committee;

    /// <summary>The proposals for the next change so far.</summary>
    public IReadOnlyList<Votes> Proposals => _proposals;

    /// <summary>Tells whether the next change may begin. A scenario replaces it.</summary>
    public Func<bool> MayChange { get; set; } = () => true;

    /// <summary>Whether every change has been made, and every leaver dealt with.</summary>
    public bool IsDone => Epoch == cluster.Plan.Changes && !Leavers.Any();

    private uint Epoch => Newest.Epoch.Value;

    private Membership Members => cluster.MembersOf(Epoch)!;

    private IEnumerable<WitnessParty> Leavers => cluster.Witnesses.Where(witness =>
        Epoch > 0 && cluster.MembersOf(Epoch - 1)!.Contains(witness.Identity) && !Members.Contains(witness.Identity) && !witness.IsGone);

    public void Begin() => cluster.Simulation.After(StepNanoseconds, () =>
    {
        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Workload, Entity);
        SwitchLeaversOff();
        ShipChain();
        if (Epoch < cluster.Plan.Changes && !Leavers.Any(leaver => cluster.IsReliable(leaver.Id)))
        {
            Change(ref lot);
        }

        if (!IsDone)
        {
            AskMembers(ref lot);
        }

        Begin();
    });

    private void Change(ref Lot lot)
    {
        long now = cluster.Simulation.Now;
        if (_dueAt < 0)
        {
            long left = Math.Max(0, (cluster.Plan.ChaosMilliseconds * Millisecond) - now) / (cluster.Plan.Changes - Epoch);
            _dueAt = now + (lot.Below(3) == 0 && Epoch > 0 ? 0 : lot.Between(0, left));
        }

        if (_proposeAt < 0 && now >= _dueAt && MayChange())
        {
            foreach (WitnessParty joiner in cluster.Witnesses.Where(witness => cluster.Schedule.JoinersAfter(Epoch).Contains(witness.Identity)))
            {
                joiner.Invite(Newest);
            }

            // An urgent change does not wait for the followers.
            _proposeAt = now + (lot.Below(2) * lot.Between(0, 1_000) * Millisecond);
            _quarrelUntil = _proposeAt + (lot.Chance(cluster.Plan.SplitVotePpm) ? lot.Between(200, 3_000) * Millisecond : 0);
        }

        if (_proposeAt >= 0 && now >= _proposeAt)
        {
            Propose(now < _quarrelUntil, ref lot);
        }
    }

    private void Propose(bool isQuarrel, ref Lot lot)
    {
        if (isQuarrel)
        {
            uint attempt = (_proposals.Count == 0 ? 1 : _proposals[^1].Attempt) + (lot.Below(4) == 0 ? 1u : 0);
            _proposals.Add(Votes.Propose(cluster.Schedule.ChangeAfter(Newest, lot.Below(2)), attempt));
            return;
        }

        Votes[] known = [.. _reports.Values.SelectMany(report => report.Votes)];
        CommitteeChange change = Attempts.Binding(_reports.Values.Select(report => report.Votes), Newest.Size) ?? cluster.Schedule.ChangeAfter(Newest, 0);
        _proposals.Add(Votes.Propose(change, Attempts.Next(known, Newest.Size)));
        _proposeAt = cluster.Simulation.Now + AttemptNanoseconds;
        if (_proposals[^1].Attempt > 1)
        {
            cluster.Simulation.Probe("vote repeated in a higher attempt (E3)");
        }
    }

    private void AskMembers(ref Lot lot)
    {
        foreach (WitnessParty member in cluster.Witnesses.Where(witness => witness.IsUp && witness.PausedUntil <= cluster.Simulation.Now))
        {
            if (lot.Below(2) == 0 && (Members.Contains(member.Identity) || member.Known.Epoch.Value > Epoch))
            {
                Committee known = member.Known;
                int age = cluster.Simulation.Now < _quarrelUntil ? lot.Below(3) : 0;
                member.Ask(_proposals.ElementAtOrDefault(_proposals.Count - 1 - age), report => OnReport(member, known, report));
            }
        }
    }

    private void OnReport(WitnessParty witness, Committee known, CommitteeReport report)
    {
        if (known.Epoch.Value > Epoch && !witness.IsByzantine)
        {
            (Newest, _dueAt, _proposeAt) = (known, -1, -1);
            _reports.Clear();
            _proposals.Clear();
        }

        if (report.Epoch == Newest.Epoch && Members.Contains(witness.Identity))
        {
            _reports[witness.Identity] = report;
        }
    }

    /// <summary>E11: n − f members must have released a leaver. Byzantine members say so at once.</summary>
    private void SwitchLeaversOff()
    {
        foreach (WitnessParty leaver in Leavers)
        {
            int agreeing = Members.Members.Count(member => cluster.All[member].IsByzantine || (_reports.TryGetValue(member, out CommitteeReport? report)
                && (cluster.IsReliable(leaver.Id) ? report.Released.Contains(leaver.Index) : report.TakenOver == Newest.Epoch)));
            if (agreeing >= Members.Responsive)
            {
                cluster.Checks.ForEach(check => check.OnSwitchedOff(leaver.Id, Epoch));
                cluster.Simulation.Probe("leaver switched off (E11)", leaver.Id);
                Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Crash, leaver.Id);
                leaver.IsGone = true;
                leaver.Crash(isPowerCut: false, ref lot, "switched off");
            }
        }
    }

    /// <summary>A party that cannot learn the change from the witnesses is given the exported chain.</summary>
    private void ShipChain()
    {
        foreach (Party client in cluster.All.Where(party => party is not WitnessParty && party.IsUp && party.Known?.Epoch.Value < Epoch))
        {
            if (!cluster.MembersFor(client.Id).Members.Any(member => cluster.IsReliable(member) && !cluster.All[member].IsGone))
            {
                client.Act(client.Life, () => client.Adopt(Newest));
            }
        }

        // The only witness that knows of the change may be cut off from all but its own operator.
        WitnessParty[] reliable = [.. cluster.Witnesses.Where(witness => witness.IsUp && cluster.IsReliable(witness.Id))];
        if (cluster.IsHealed && Array.TrueForAll(reliable, witness => witness.Known.Epoch.Value < Epoch) && reliable.FirstOrDefault() is { } first)
        {
            first.Act(first.Life, () => first.Adopt(Newest));
        }
    }
}
