using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>The operators of all witnesses. They start followers, approve and drop proposals, and switch leavers off.</summary>
internal sealed class Operators(SimulatedCluster cluster)
{
    private const int Entity = 58;
    private const long Millisecond = 1_000_000;
    private const long StepNanoseconds = 60 * Millisecond;
    private const long UnreleasedNanoseconds = 90_000_000_000;
    private const long AttemptNanoseconds = 3_000 * Millisecond;

    private readonly SortedDictionary<WitnessIndex, CommitteeReport> _reports = [];
    private readonly List<Votes> _proposals = [];
    private long _dueAt = -1;
    private long _proposeAt = -1;
    private long _quarrelUntil;
    private bool _mayDrop;
    private bool _isUrgent;
    private bool _checksFirst; // whether they check readiness before they approve, as `bft committee approve` does
    private bool _hasDropped;
    private ApprovalRequest? _approval; // null during a quarrel
    private bool _isChecked;
    private long _storedAtProposal;

    /// <summary>The newest committee that a witness which follows the protocol has reported.</summary>
    public Committee Newest { get; private set; } = cluster.Committee;

    /// <summary>The proposals for the next change so far.</summary>
    public IReadOnlyList<Votes> Proposals => _proposals;

    /// <summary>The plan that was or will be dropped before the next change, if any.</summary>
    public DroppedPlan? Dropped { get; private set; }

    /// <summary>Tells whether the next change may begin. A scenario replaces it.</summary>
    public Func<bool> MayChange { get; set; } = () => true;

    /// <summary>Whether every change has been made, and every leaver dealt with.</summary>
    public bool IsDone => Epoch == cluster.Plan.Changes && !Leavers.Any() && !Backups.IsMerging;

    private Backups Backups => field ??= new Backups(cluster);

    private uint Epoch => Newest.Epoch.Value;

    private CommitteeSurvey Survey => new(Newest, _reports, cluster.Scheme);

    private bool IsDropping => Dropped is not null && !_hasDropped;

    private Membership Members => cluster.MembersOf(Epoch)!;

    private IEnumerable<WitnessParty> Leavers => cluster.Witnesses.Where(witness =>
        Epoch > 0 && cluster.MembersOf(Epoch - 1)!.Contains(witness.Identity) && !Members.Contains(witness.Identity) && !witness.IsGone);

    public void Begin() => cluster.Simulation.After(StepNanoseconds, () =>
    {
        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Workload, Entity);
        SwitchLeaversOff();
        ShipChain();
        Backups.Step(ref lot);
        if (Epoch < cluster.Plan.Changes && !Backups.IsMerging && !Leavers.Any(leaver => cluster.IsReliable(leaver.Id)))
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

        if (cluster.Schedule.Restores.Contains(Epoch + 1))
        {
            if (now >= _dueAt && Backups.TryRestore(Newest, ref lot) is { } restored)
            {
                Newest = restored;
                _dueAt = -1;
                _reports.Clear();
            }

            return;
        }

        if (_proposeAt < 0 && now >= _dueAt && MayChange())
        {
            foreach (WitnessParty joiner in cluster.Witnesses.Where(witness => cluster.Schedule.JoinersAfter(Epoch).Contains(witness.Identity)))
            {
                joiner.Invite(Newest);
            }

            // An urgent change does not wait for the followers.
            _proposeAt = now + (lot.Below(2) * lot.Between(0, 1_000) * Millisecond);
            PlanQuarrel(ref lot);
            (_mayDrop, _isUrgent, _checksFirst) = (lot.Chance(cluster.Plan.DroppedPlanPpm), lot.Below(3) == 0, lot.Below(2) == 0);
        }

        if (_proposeAt >= 0 && now >= _proposeAt && (!_mayDrop || DropPlan(ref lot)))
        {
            Propose(now < _quarrelUntil, ref lot);
        }

        if (_approval is { } approval && !_isChecked)
        {
            _isChecked = Survey.ReadinessOf(approval.Proposal, _storedAtProposal).Allows(approval.Terms!.IsUrgent);
        }
    }

    private void PlanQuarrel(ref Lot lot) =>
        _quarrelUntil = _proposeAt + (lot.Chance(cluster.Plan.SplitVotePpm) ? lot.Between(200, 3_000) * Millisecond : 0);

    /// <summary>Returns true when the dropped plan is over.</summary>
    private bool DropPlan(ref Lot lot)
    {
        if (Dropped is null)
        {
            Dropped = new DroppedPlan(cluster, Survey, ref lot);
            _proposals.Add(Dropped.Proposal);
        }

        if (!_hasDropped && Dropped.Step(Survey, ref lot))
        {
            Dropped.End();
            (_hasDropped, _proposeAt) = (true, cluster.Simulation.Now);
            PlanQuarrel(ref lot);
        }

        return _hasDropped;
    }

    private void Propose(bool isQuarrel, ref Lot lot)
    {
        if (isQuarrel)
        {
            uint attempt = (_proposals.Count == 0 ? 1 : _proposals[^1].Attempt) + (lot.Below(4) == 0 ? 1u : 0);
            _proposals.Add(Votes.Propose(cluster.Schedule.ChangeAfter(Newest, lot.Below(2)), attempt));
            return;
        }

        CommitteeSurvey survey = Survey;
        if (survey.Binding is { } binding)
        {
            cluster.VoteCheck?.OnBinding(binding);
        }

        // A dropped change that no correct member has confirmed is never repeated, so another must be possible.
        CommitteeChange change = survey.Repeatable is { } stalled && (stalled.Digest != Dropped?.Proposal.Change.Digest || Dropped.IsConfirmed(survey))
            ? stalled
            : cluster.Schedule.ChangeAfter(Newest, 0);
        _proposals.Add(Votes.Propose(change, survey.NextAttempt));

        // A change whose new keys are in reliable hands must come about without urgency, whatever the faulty members say.
        _isUrgent |= _approval is not null && change.Members.Any(member => Newest.IndexOf(member.Key) is null && !cluster.IsReliable(member.Index.Value));
        _approval = new ApprovalRequest(_proposals[^1]) { Terms = new ApprovalTerms(0, _isUrgent) };
        (_isChecked, _storedAtProposal) = (!cluster.Plan.ChecksReadiness || !_checksFirst, survey.StoredBatches);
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
            if (lot.Below(2) == 0 && (IsAsked(member) || member.Known.Epoch.Value > Epoch))
            {
                Committee known = member.Known;
                CommitteeMessage? command = Members.Contains(member.Identity) ? CommandFor(member, ref lot) : null;
                cluster.VoteCheck?.OnCommand(command);
                member.Ask(command, _approval?.Proposal, report =>
                {
                    if (!member.IsByzantine)
                    {
                        cluster.VoteCheck?.OnAnswered(member.Id, command, report);
                    }

                    OnReport(member, known, report);
                });
            }
        }
    }

    private bool IsAsked(WitnessParty witness) => Members.Contains(witness.Identity) || cluster.Schedule.JoinersAfter(Epoch).Contains(witness.Identity);

    private CommitteeMessage? CommandFor(WitnessParty member, ref Lot lot) =>
        IsDropping ? Dropped!.CommandFor(member)
        : _approval is { } approval
            ? (_isChecked ? approval with { Terms = new(member.ClockMs + ApprovalTerms.DefaultLifetimeMs, approval.Terms!.IsUrgent) } : null)
        : _proposals.ElementAtOrDefault(_proposals.Count - 1 - lot.Below(3)) is { } rival ? new ApprovalRequest(rival)
        : null;

    private void OnReport(WitnessParty witness, Committee known, CommitteeReport report)
    {
        if (known.Epoch.Value > Epoch && !witness.IsByzantine)
        {
            Dropped?.End();
            (Newest, _dueAt, _proposeAt, Dropped, _hasDropped, _approval) = (known, -1, -1, null, false, null);
            _reports.Clear();
            _proposals.Clear();
        }

        if (report.Epoch == Newest.Epoch && IsAsked(witness) && (witness.Liar is { } liar ? liar.Votes.Bend(report) : report) is { } told)
        {
            _reports[witness.Index] = told;
        }
    }

    /// <summary>E11: Byzantine members release a leaver at once, and a leaver answers if it is reliable.</summary>
    private void SwitchLeaversOff()
    {
        foreach (WitnessParty leaver in Leavers)
        {
            SortedDictionary<WitnessIndex, CommitteeReport> reports = new(_reports);
            foreach (int witness in Members.Members.Where(member => cluster.All[member].IsByzantine)
                .Concat(cluster.IsReliable(leaver.Id) ? [leaver.Identity] : []))
            {
                reports[new WitnessIndex(witness)] = new CommitteeReport(Newest.Epoch, Newest.Epoch, new WitnessSet(ulong.MaxValue), default, 0, []);
            }

            if (new CommitteeSurvey(Newest, reports, cluster.Scheme).MaySwitchOff(leaver.Index))
            {
                cluster.Checks.ForEach(check => check.OnSwitchedOff(leaver.Id, Epoch));
                cluster.Simulation.Probe("leaver switched off (E11)", leaver.Id);
                SwitchOff(leaver);
            }
            else if (cluster.Simulation.Now > UnreleasedNanoseconds && HasOnlyRestoredCopy(leaver))
            {
                cluster.Simulation.Probe("leaver has the only copy of a restored batch (E11)", leaver.Id);
                SwitchOff(leaver);
            }
        }
    }

    private void SwitchOff(WitnessParty leaver)
    {
        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Crash, leaver.Id);
        leaver.IsGone = true;
        leaver.Crash(isPowerCut: false, ref lot, "switched off");
    }

    /// <summary>E8, E11: nobody can confirm what only a leaver's snapshot had, so that leaver is never released.</summary>
    private bool HasOnlyRestoredCopy(WitnessParty leaver) => leaver.IsUp && leaver.Store.Streams.Any(log =>
        log.Tip is { } tip && Newest.HasClosed(log.Header.Incarnation)
        && !cluster.Witnesses.Any(other => other != leaver && !other.IsByzantine
            && cluster.ContentsAfterPowerCut(other.Id)?.Store.IsStored(tip.Slot) == true));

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
