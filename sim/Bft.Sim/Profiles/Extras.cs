namespace Bft.Sim;

/// <summary>
/// Adds forgeries, policies, rich messages, other settings and lasting faults to a plan. Each is on in some seeds only.
/// </summary>
internal static class Extras
{
    public static RunPlan All(PlanLot lot, RunPlan plan) =>
        Storage(lot, Lasting(lot, Attacks(lot, Settings(lot, plan))));

    public static RunPlan Attacks(PlanLot lot, RunPlan plan)
    {
        // Only a witness that lies can forge replies, so seeds that have one forge more often.
        bool hasLiar = plan.Byzantine.Any(kind => kind is AdversaryKind.Mutator or AdversaryKind.Colluder);
        return plan with
        {
            ForgeryPpm =
                lot.Sometimes(Knob.ForgeryIsOn, hasLiar ? 9 : 1, 12) ? lot.Of(Knob.Forgery, 50_000, 150_000, 400_000) : 0,
            TrespassPpm = lot.Sometimes(Knob.TrespassIsOn, 1, 8) ? lot.Of(Knob.Trespass, 50_000, 200_000) : 0,
        };
    }

    public static RunPlan Storage(PlanLot lot, RunPlan plan)
    {
        if (lot.Sometimes(Knob.MisplacedIsOn, plan.Byzantine.Count < plan.FaultyMax ? 3 : 0, 12))
        {
            plan = plan with
            {
                MisplacedCommitPpm = lot.Of(Knob.Misplaced, 300_000, 900_000),
                CrashPpm = Math.Max(plan.CrashPpm, 3_000),
            };
        }

        if (lot.Sometimes(Knob.RetainAgeIsOn, 1, 6))
        {
            // A witness must be away for longer than the age to find that its peers have deleted what it lacks.
            int age = lot.Of(Knob.RetainAge, 500, 1_000, 2_000, 6_000);
            plan = plan with
            {
                CrashPpm = Math.Max(plan.CrashPpm, plan.HasRealTimeouts ? 1_000 : 4_000),
                DownMilliseconds = 6_000,
                RetainMilliseconds = age,
                RetainHistoryMilliseconds = age * lot.Of(Knob.RetainHistory, 0, 1, 1, 2),
            };
        }

        // The silence after data loss (W9) and the retirement of a flood's streams (W11) outlast a run's own time.
        bool isLongWaitLikely = plan.WipePpm + plan.RollBackPpm + plan.FloodPpm > 0;
        return plan with
        {
            WitnessesKeepingAll = plan.HasRetention && plan.StoreRotPpm == 0 && lot.Sometimes(Knob.KeepAllIsOn, 1, 3)
                ? lot.Between(Knob.KeepAll, 1, plan.Witnesses - 2)
                : 0,
            DaysPassPpm = lot.Sometimes(Knob.DaysPassIsOn, isLongWaitLikely ? 4 : 1, 12) ? 30_000 : 0,
        };
    }

    /// <summary>Small segments and frequent checkpoints, so that many segments leave the disk in a short run.</summary>
    public static RunPlan Tiering(PlanLot lot, RunPlan plan) => plan with
    {
        LocalBytes = lot.Of(Knob.LocalBytes, 1, 1, 30_000, 80_000),
        ObjectFaultPpm = lot.Ppm(Knob.ObjectFault, 5_000, 200_000),
        SegmentBytes = Math.Min(plan.SegmentBytes, 16_384),
        Witnesses = Math.Min(plan.Witnesses, 7),
    };

    public static RunPlan Changes(PlanLot lot, RunPlan plan) => plan with
    {
        Changes = lot.Of(Knob.Changes, 1, 1, 2, 2, 3),
        Joiners = lot.Of(Knob.Joiners, 1, 3, 4, 8),
        SplitVotePpm = lot.Of(Knob.SplitVote, 0, 500_000, 1_000_000),
        TheftPpm = plan.Byzantine.Count > 0 ? lot.Of(Knob.Theft, 0, 100_000, 500_000) : 0,
    };

    /// <summary>Faults that go on after the core has healed.</summary>
    public static RunPlan Lasting(PlanLot lot, RunPlan plan)
    {
        // A stalled repair lasts 1,500 ticks, which only the real tick fits into a run.
        bool mayStall = plan.StoreRotPpm == 0 || plan.HasRealTimeouts;
        return plan with
        {
            LastingLossPpm = lot.Sometimes(Knob.LastingLossIsOn, 1, 6)
                ? lot.Ppm(Knob.LastingLoss, 2_000, plan.IsOrdered ? 10_000 : 60_000) : 0,
            FloodPpm = lot.Sometimes(Knob.FloodIsOn, 1, 8)
                ? lot.Of(Knob.Flood, 100_000, 400_000) / (plan.HasRealTimeouts ? 5 : 1) : 0,
            StallPpm = mayStall && lot.Sometimes(Knob.StallIsOn, 1, 3) ? lot.Of(Knob.Stall, 300_000, 1_000_000) : 0,
        };
    }

    private static RunPlan Settings(PlanLot lot, RunPlan plan)
    {
        if (lot.Sometimes(Knob.RealTimeouts, 1, 12))
        {
            // Five times as many ticks cost as much, so these runs are shorter.
            plan = plan with
            {
                HasRealTimeouts = true,
                TickMilliseconds = 20,
                RetiredTicks = 1_500,
                ChaosMilliseconds = plan.ChaosMilliseconds / 3,
                BroadcastEveryMicroseconds = Math.Max(1_000, plan.BroadcastEveryMicroseconds / 3),
                QuietMilliseconds = plan.QuietMilliseconds / 4,
            };
        }

        if (lot.Sometimes(Knob.RichMessages, 1, 4))
        {
            plan = plan with
            {
                HasRichMessages = true,
                MessagesPerBatch = plan.Broadcasts <= 5 ? lot.Of(Knob.RichCount, 4, 12) : 3,
            };
        }

        return plan with
        {
            IsCompressed = lot.Sometimes(Knob.Compressed, 1, 3),
            HasSmallLimits = lot.Sometimes(Knob.SmallLimits, 1, 2),
        };
    }
}
