namespace Bft.Sim;

/// <summary>
/// Adds forgeries, policies, rich messages, other settings and lasting faults to a plan. Each is on in some seeds only.
/// </summary>
internal static class Extras
{
    public static RunPlan All(PlanLot lot, RunPlan plan) =>
        Storage(lot, Lasting(lot, Attacks(lot, Settings(lot, plan))));

    public static RunPlan Replicas(PlanLot lot, RunPlan plan)
    {
        // W11: a key may have as many live incarnations as open calls.
        int replicas = lot.Of(Knob.Replicas, 1, 2, 3, 3, 4);
        return plan with { Replicas = replicas, LiveIncarnations = Math.Max(plan.LiveIncarnations, replicas) };
    }

    /// <summary>The auditor's checker knows nothing of purges, so a run has one or the other.</summary>
    public static RunPlan Directory(PlanLot lot, RunPlan plan) => HostileOrganisation(lot, plan) with
    {
        AdminCommands = lot.Of(Knob.AdminCommands, 2, 3, 4, 6),
        HasPurges = plan.AuditEveryMilliseconds == 0 && lot.Sometimes(Knob.PurgesAreOn, 5, 6),
    };

    public static RunPlan Proofs(PlanLot lot, RunPlan plan) => plan with
    {
        HasProofs = true,
        LiveIncarnations = 16, // each purge takes one of its admin's
        TrespassPpm = 0, // its policies would overrule the entries of the directory
        HasPurges = true,
        AdminCommands = lot.Of(Knob.AdminCommands, 2, 3),
        AuditEveryMilliseconds = lot.Of(Knob.AuditEvery, 400, 1_000),
    };

    /// <summary>The directory decides about rights and ages, and all witnesses have the same retention.</summary>
    public static RunPlan Consumers(RunPlan plan) => plan with
    {
        HasConsumers = true,
        AdminCommands = 2,
        TrespassPpm = 0,
        RetainMilliseconds = 0,
        RetainHistoryMilliseconds = 0,
        WitnessesKeepingAll = 0,
    };

    /// <summary>Released streams are what a restore could fork, and lost journals make the links that it can break.</summary>
    public static RunPlan Restores(PlanLot lot, RunPlan plan) => (lot.Sometimes(Knob.ReplicasAreOn, 1, 2) ? Replicas(lot, plan) : plan) with
    {
        HasRestores = true,
        Changes = plan.Changes + 1,
        PublisherCrashPpm = Math.Max(plan.PublisherCrashPpm, 20_000),
        PublisherWipePpm = Math.Max(plan.PublisherWipePpm, 500_000),

        // A restore believes every epoch's keys, needs the buckets restored too, and cannot repair a snapshot's only copy.
        TheftPpm = 0,
        LocalBytes = 0,
        StoreRotPpm = 0,
        TakeOverFaultPpm = 0,
        WitnessesKeepingAll = 0,
    };

    /// <summary>Clocks differ but never jump, because the times of a verdict rest on them (H2).</summary>
    public static RunPlan Combined(PlanLot lot, RunPlan plan)
    {
        (int first, int next, bool hasJunk) = lot.Of(
            Knob.Orderers, (0, 0, false), (0, 0, false), (0, 0, false), (0, 0, false), (0, 0, false), (0, 0, false), (1, 0, false),
            (1, 0, false), (1, 1, false), (1, 1, false), (1, 1, false), (1, 1, false), (4, 0, false), (4, 1, false), (1, 4, false), (4, 0, true));
        int changes = lot.Of(Knob.Changes, 0, 0, 1, 1, 1, 2);
        int chaos = (2 * lot.Between(Knob.Chaos, 3_500, 4_500)) + (lot.Sometimes(Knob.DiskIsShort, 1, 8) ? 1 : 0);
        return plan with
        {
            IsCombined = true,
            HasProofs = true,
            HasPurges = true,
            HasConsumers = true,
            AdminCommands = lot.Of(Knob.AdminCommands, 2, 2, 3),
            AuditEveryMilliseconds = 2_000,
            Orderers = first,
            NextOrderers = next,
            HasJunkOrderer = hasJunk,
            Changes = changes,
            HasRestores = changes > 0 && lot.Sometimes(Knob.RestoresAreOn, 3, 5),
            Joiners = changes > 0 ? lot.Of(Knob.Joiners, 0, 1, 1, 4) : 0,
            Topics = 2,
            Publishers = 3,
            Receivers = 0,
            Broadcasts = 12,
            BroadcastEveryMicroseconds = chaos * 210,
            PayloadBytes = 200,
            RetainBytes = lot.Sometimes(Knob.RetainIsOn, 1, 2) ? lot.Between(Knob.Retain, 300, 1_500) : 0,
            LiveIncarnations = 16,
            PublisherCrashPpm = lot.Of(Knob.PublisherCrash, 0, 10_000),
            PublisherWipePpm = 500_000,
            ClockSkewMilliseconds = lot.Of(Knob.Skew, 0, 0, 300),
            TickMilliseconds = 100,
            ChaosMilliseconds = chaos,
            QuietMilliseconds = 500,
        };
    }

    /// <summary>B4: a liar has deleted what the correct witnesses keep, in a topic with a retention or without one.</summary>
    public static RunPlan FalseFloors(RunPlan plan) => plan with
    {
        HasFalseFloors = true,
        Broadcasts = Math.Max(plan.Broadcasts, 30),
        BroadcastEveryMicroseconds = Math.Min(plan.BroadcastEveryMicroseconds, 200_000),
        Byzantine = plan.Byzantine.Any(kind => kind != AdversaryKind.Silent) ? plan.Byzantine : [AdversaryKind.Mutator],
        RetainBytes = plan.RetainBytes > 0 ? 1_000_000_000 : 0,
        RetainMilliseconds = 0,
        RetainHistoryMilliseconds = 0,
    };

    public static RunPlan Attacks(PlanLot lot, RunPlan plan)
    {
        // Only a witness that lies can forge replies, so seeds that have one forge more often.
        bool hasLiar = plan.Byzantine.Any(kind => kind is AdversaryKind.Mutator or AdversaryKind.Colluder);
        return Audits(lot, plan) with
        {
            ForgeryPpm =
                lot.Sometimes(Knob.ForgeryIsOn, hasLiar ? 9 : 1, 12) ? lot.Of(Knob.Forgery, 50_000, 150_000, 400_000) : 0,
            TrespassPpm = lot.Sometimes(Knob.TrespassIsOn, 1, 8) ? lot.Of(Knob.Trespass, 50_000, 200_000) : 0,
            MixturePpm = hasLiar && lot.Sometimes(Knob.MixtureIsOn, 3, 4) ? lot.Of(Knob.Mixture, 100_000, 400_000) : 0,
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

    public static RunPlan Changes(PlanLot lot, RunPlan plan) => SoleHolder(lot, plan with
    {
        TakeOverFaultPpm = lot.Of(Knob.TakeOverFault, 0, 300_000, 700_000),
        Changes = lot.Of(Knob.Changes, 1, 1, 2, 2, 3),
        Joiners = lot.Of(Knob.Joiners, 1, 3, 4, 8),
        SplitVotePpm = lot.Of(Knob.SplitVote, 0, 500_000, 1_000_000),
        DroppedPlanPpm = lot.Of(Knob.DroppedPlan, 0, 500_000, 1_000_000),
        ChecksReadiness = lot.Sometimes(Knob.ChecksReadiness, 1, 2),
        TheftPpm = plan.Byzantine.Count > 0 ? lot.Of(Knob.Theft, 0, 100_000, 500_000) : 0,
    });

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

    /// <summary>Its guests are the run's flood, and the directory sets the retention.</summary>
    private static RunPlan HostileOrganisation(PlanLot lot, RunPlan plan) => plan with
    {
        HasHostileOrganisation = !plan.HasRetention && plan.FloodPpm == 0 && lot.Sometimes(Knob.HostileOrganisationIsOn, 1, 2),
    };

    /// <summary>In some seeds one witness keeps the history that the others soon delete, and in half of those no liar helps a late reader.</summary>
    private static RunPlan SoleHolder(PlanLot lot, RunPlan plan)
    {
        if (plan.StoreRotPpm > 0 || !lot.Sometimes(Knob.SoleHolder, 1, 8))
        {
            return plan;
        }

        plan = plan with { WitnessesKeepingAll = 1, RetainMilliseconds = 500, RetainHistoryMilliseconds = 500 };
        return plan.HasRealTimeouts || !lot.Sometimes(Knob.SilentBesideHolder, 1, 2) ? plan : plan with
        {
            Byzantine = [.. plan.Byzantine.Select(_ => AdversaryKind.Silent)],
            Joiners = 0,
            TakeOverFaultPpm = 1_000_000,

            // W9: beside a silent witness nobody acks for the first 10 s, and the history must be older than the change.
            ChaosMilliseconds = 30_000,
            TickMilliseconds = 200,
            Broadcasts = 20 * plan.Publishers,
            BroadcastEveryMicroseconds = 1_000_000,
        };
    }

    /// <summary>An auditor, mostly with messages of several subjects for its filters.</summary>
    private static RunPlan Audits(PlanLot lot, RunPlan plan)
    {
        if (!lot.Sometimes(Knob.AuditIsOn, 1, 4))
        {
            return plan;
        }

        plan = plan with { AuditEveryMilliseconds = lot.Of(Knob.AuditEvery, 100, 400, 1_000) };
        if (lot.Sometimes(Knob.AuditTopics, 1, 2))
        {
            // A liar needs the certificates of a second topic.
            plan = plan with { Topics = 2, Publishers = Math.Max(plan.Publishers, 2) };
        }

        if (lot.Sometimes(Knob.AuditReboots, 1, 3))
        {
            // Wrong clocks matter only when more than f witnesses boot with one.
            plan = plan with { CrashAllPpm = Math.Max(plan.CrashAllPpm, 200 * plan.TickMilliseconds), DownMilliseconds = Math.Min(plan.DownMilliseconds, 500) };
        }

        return lot.Sometimes(Knob.AuditSubjects, 3, 4)
            ? plan with { HasRichMessages = true, MessagesPerBatch = Math.Max(plan.MessagesPerBatch, 3), PayloadBytes = Math.Max(plan.PayloadBytes, 200) }
            : plan;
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
