using System.Globalization;
using System.Reflection;
using System.Text.Json;

namespace Bft.Sim;

/// <summary>One number or switch of a plan, as a plan file names it.</summary>
/// <param name="Property">Of <see cref="RunPlan"/>.</param>
/// <param name="Min">Smallest that is legal.</param>
/// <param name="Max">Largest that is legal.</param>
/// <param name="Mild">Where shrinking goes: the value that makes a run simpler.</param>
/// <param name="Comment">For --print-plan.</param>
internal sealed record PlanKey(string Property, int Min, int Max, int Mild, string Comment)
{
    private readonly PropertyInfo _property = typeof(RunPlan).GetProperty(Property) ?? throw new ArgumentException($"A plan has no {Property}.", nameof(Property));

    /// <summary>In a file.</summary>
    public string Name { get; } = JsonNamingPolicy.CamelCase.ConvertName(Property);

    public bool IsSwitch => _property.PropertyType == typeof(bool);

    /// <summary>A weight: so many of a million occasions.</summary>
    public bool IsWeight => Property.EndsWith("Ppm", StringComparison.Ordinal);

    /// <summary>Its value; 0 and 1 for a switch.</summary>
    public int Get(RunPlan plan) => _property.GetValue(plan) switch { bool isOn => isOn ? 1 : 0, int number => number, _ => throw new InvalidOperationException(Property) };

    /// <summary>A plan with another value.</summary>
    public RunPlan With(RunPlan plan, int value)
    {
        RunPlan copy = plan with { };
        _property.SetValue(copy, IsSwitch ? value != 0 : value);
        return copy;
    }

    public string Text(RunPlan plan) => IsSwitch ? (Get(plan) == 0 ? "false" : "true") : Get(plan).ToString(CultureInfo.InvariantCulture);

    public string Range => IsSwitch ? "true or false" : string.Create(CultureInfo.InvariantCulture, $"{Min} to {Max}");
}

/// <summary>All keys of a plan file.</summary>
internal static class PlanKeys
{
    /// <summary>The one key whose value is a list.</summary>
    public const string Byzantine = "byzantine";

    private const int Million = 1_000_000;
    private const int Hour = 3_600_000;

    /// <summary>In the order of <see cref="RunPlan"/>; <see cref="Byzantine"/> comes after the first.</summary>
    public static IReadOnlyList<PlanKey> All { get; } =
    [
        new("Witnesses", 4, 13, 4, "n; f = (n − 1) / 3 of them may be faulty"),
        new("Publishers", 0, 8, 1, "correct publishers"),
        new("ByzantinePublishers", 0, 4, 0, "publishers that sign whatever helps a fork"),
        new("Receivers", 0, 8, 1, "receivers, each with an application and a cursor"),
        new("ByzantineReceivers", 0, 4, 0, "receivers that hand over garbage and hold connections"),
        new("Topics", 1, 8, 1, "publishers and receivers are spread over them"),
        new("WindowSlots", 1, 1024, 16, "W: slots of a stream in flight"),
        new("LiveIncarnations", 2, 1024, 8, "K: live incarnations of a publisher in a topic"),
        new("Broadcasts", 0, 100_000, 1, "batches of all correct publishers together"),
        new("MessagesPerBatch", 1, 1_000, 1, "messages in a batch"),
        new("PayloadBytes", 0, 65_536, 16, "bytes of a message"),
        new("BroadcastEveryMicroseconds", 1, 60 * Million, 20_000, "µs, mean time between two batches of a publisher"),
        new("TickMilliseconds", 1, 1_000, 50, "ms, the tick of every host"),
        new("ChaosMilliseconds", 0, 24 * Hour, 1_000, "ms of chaos, before the core heals"),
        new("HealMilliseconds", 0, 24 * Hour, 0, "ms after the chaos in which validity and totality must hold; 0 derives it from the rest"),
        new("QuietMilliseconds", 0, 24 * Hour, 0, "ms that the run goes on when all that was due has happened"),
        new("IsOrdered", 0, 1, 1, "true: connections keep order and lose nothing but by breaking, as TCP; false: each message fends for itself"),
        new("DelayMinMicroseconds", 0, 10 * Million, 50, "µs, the shortest way of a message"),
        new("DelayMaxMicroseconds", 0, 10 * Million, 1_000, "µs, the longest way of a usual message"),
        new("DelayTailPpm", 0, Million, 0, "ppm of messages that take up to a hundred times as long"),
        new("LossPpm", 0, Million, 0, "ppm of messages lost; with isOrdered the connection breaks there"),
        new("DuplicatePpm", 0, Million, 0, "ppm of messages that arrive twice (not with isOrdered)"),
        new("OldDuplicatePpm", 0, Million, 0, "ppm of messages that come once more up to half a minute later"),
        new("PartitionPpm", 0, Million, 0, "ppm per party and tick: cut off from some, in one direction or both, for a while"),
        new("CrashPpm", 0, Million, 0, "ppm per party and tick: it crashes"),
        new("CrashAtCommitPpm", 0, Million, 0, "ppm per commit: it dies at a write, a flush, or among the messages that follow"),
        new("CrashAllPpm", 0, Million, 0, "ppm per tick: all crash at once"),
        new("DownMilliseconds", 1, Hour, 1_000, "ms, the longest time down after a crash"),
        new("GoneForEverPpm", 0, Million, 0, "ppm of crashes after which a witness never comes back (counts against f)"),
        new("PowerCutPpm", 0, Million, 0, "ppm of crashes at which unflushed sectors are lost, kept or torn by lot; else all are kept"),
        new("DiskMicroseconds", 1, 10 * Million, 300, "µs, the longest time of a write and flush"),
        new("DiskFailPpm", 0, Million, 0, "ppm per commit: EIO at a write or flush"),
        new("DiskFullPpm", 0, Million, 0, "ppm per commit: the disk is full for a while"),
        new("BitRotPpm", 0, Million, 0, "ppm per restart: a bit of a closed file is flipped (counts against f)"),
        new("MisdirectedPpm", 0, Million, 0, "ppm per restart: a sector holds what was written elsewhere (counts against f)"),
        new("RollBackPpm", 0, Million, 0, "ppm per restart: the disk is as it was at an earlier start (counts against f)"),
        new("WipePpm", 0, Million, 0, "ppm per restart: the disk is empty (counts against f)"),
        new("PublisherCrashPpm", 0, Million, 0, "ppm per publisher and tick: it crashes, beside crashPpm"),
        new("PublisherWipePpm", 0, Million, 0, "ppm per restart of a publisher: its journal is lost"),
        new("Replicas", 0, 8, 0, "further publishers that share one key, have no journal, and often end and start again"),
        new("PublisherRollBackPpm", 0, Million, 0, "ppm per restart of a publisher: its journal is as it was at an earlier start (it counts as faulty then)"),
        new("RetiredTicks", 1, 10_000, 100, "ticks without a covered batch until one witness's word is enough for a new incarnation"),
        new("ClockSkewMilliseconds", 0, 24 * Hour, 0, "ms, how far clocks differ at most"),
        new("ClockJumpPpm", 0, Million, 0, "ppm per party and tick: its clock jumps, at most an hour"),
        new("PausePpm", 0, Million, 0, "ppm per party and tick: it does nothing for up to 5 s, then all at once"),
        new("SegmentBytes", 4_096, 256 * 1_048_576, 65_536, "bytes of a journal's segment"),
        new("RetainBytes", 0, int.MaxValue, 0, "bytes of bodies kept per topic; 0 keeps all"),
        new("StoreRotPpm", 0, Million, 0, "ppm per tick of one witness: a bit of something certified flips in a closed segment, and is repaired by peers"),
        new("CheckpointPpm", 0, Million, 0, "ppm per witness and tick: it makes a checkpoint, whether much was cut or not"),
        new("TakeMilliseconds", 0, Hour, 5, "ms, the longest time from a delivery to the application's commit"),
        new("NapPpm", 0, Million, 0, "ppm of deliveries after which the application takes nothing for up to 9 s"),
        new("QueueBytes", 64, 1_048_576, 16_384, "bytes of a receiver's queue; a witness has twice as much on its way to one reader"),
        new("RealSignatures", 0, 1, 0, "true: Ed25519; false: a registry of who signed what, as safe and much faster"),
        new("ForgeryPpm", 0, Million, 0, "ppm per frame and tick of a Byzantine witness or client: it forges one credential"),
        new("TrespassPpm", 0, Million, 0, "ppm per tick: a client tries what the topic policy forbids; above 0, policies are strict"),
        new("MisplacedCommitPpm", 0, Million, 0, "ppm per restart: a whole commit stands in the wrong place (counts against f)"),
        new("DaysPassPpm", 0, Million, 0, "ppm per tick: all clocks move forward together, by up to three days"),
        new("LastingLossPpm", 0, Million, 0, "ppm of messages lost after the core has healed"),
        new("FloodPpm", 0, Million, 0, "ppm per tick, also after healing: Byzantine parties flood with what is never certified"),
        new("StallPpm", 0, Million, 0, "ppm of fetches and subscriptions that a Byzantine witness keeps alive without progress"),
        new("MixturePpm", 0, Million, 0, "ppm of a Byzantine witness's frames that mix good items with worthless ones, or come amid a flood"),
        new("RetainMilliseconds", 0, Hour, 0, "ms for which bodies are kept; 0 keeps them for ever"),
        new("RetainHistoryMilliseconds", 0, Hour, 0, "ms for which statements and certificates are kept; 0 keeps them for ever"),
        new("WitnessesKeepingAll", 0, 13, 0, "witnesses that delete nothing, whatever the others do"),
        new("IsCompressed", 0, 1, 0, "true: publishers compress their batches"),
        new("AuditEveryMilliseconds", 0, 60_000, 0, "pause of a client that lists topics and reads them to their end; 0: none"),
        new("HasRichMessages", 0, 1, 0, "true: messages have subjects, keys, content types and headers"),
        new("HasSmallLimits", 0, 1, 0, "true: batches of 64 KiB and 16 messages; 48 streams and 64 uncertified slots a publisher"),
        new("HasRealTimeouts", 0, 1, 0, "true: the product's default timeouts, which assume a tick of 20 ms; false: shorter ones"),
        new("LocalBytes", 0, int.MaxValue, 0, "bytes of segments that stay on a witness's disk; 0 uses no object store"),
        new("ObjectFaultPpm", 0, Million, 0, "ppm of requests to an object store that fail, arrive late or store other bytes"),
        new("AdminCommands", 0, 32, 0, "commands of each admin of the directory; with 0 the cluster has no organisations"),
        new("HasPurges", 0, 1, 0, "true: the admins also purge topics"),
        new("HasProofs", 0, 1, 0, "true: the auditor makes exports with heads, and admins make topics append-only"),
        new("HasRestores", 0, 1, 0, "true: some of the changes are restores of all witnesses from snapshots"),
        new("HasFalseFloors", 0, 1, 0, "true: Byzantine witnesses delete at once; retainBytes must be 0 or never be reached"),
        new("StopsAtGaps", 0, 1, 0, "true: receivers stop at a gap, and start again when it is accepted"),
        new("HasConsumers", 0, 1, 0, "true: topics keep messages until their consumers are done, and disks run short of room"),
        new("HasHostileOrganisation", 0, 1, 0, "true: one organisation fills its tiny shares of memory, time, streams and disk"),
        new("IsCombined", 0, 1, 0, "true: an honest and a hostile organisation own a topic each, and a relay forges proofs"),
        new("Orderers", 0, 4, 0, "first orderers of the honest organisation's topic; with 0 it has no order"),
        new("NextOrderers", 0, 4, 0, "orderers that replace the first ones"),
        new("HasJunkOrderer", 0, 1, 0, "true: one of four orderers fills the owner's share with junk"),
        new("CarriesCertificates", 0, 1, 0, "true: certificates wait for the next batch and travel with it"),
        new("Changes", 0, 8, 0, "changes of committee, which add, remove and replace witnesses and keys"),
        new("Joiners", 0, 12, 0, "further witnesses, which the changes may add"),
        new("ReplacedPerChange", 0, 7, 0, "members that each change replaces; with 0 the seed decides what a change does"),
        new("SplitVotePpm", 0, Million, 0, "ppm of changes in which the operators first approve rival proposals"),
        new("DroppedPlanPpm", 0, Million, 0, "ppm of changes before which the operators approve another proposal, and drop it"),
        new("ChecksReadiness", 0, 1, 0, "true: members confirm only a change whose proposed members are ready"),
        new("TheftPpm", 0, Million, 0, "ppm per tick of a Byzantine witness: it forges with retired keys"),
        new("TakeOverFaultPpm", 0, Million, 0, "ppm of changes with a slow member, and of runs with a late reader or a lost body"),
    ];

    /// <summary>What is wrong with a plan; null when it is legal.</summary>
    public static string? WhyIllegal(RunPlan plan) =>
        All.FirstOrDefault(key => key.Get(plan) < key.Min || key.Get(plan) > key.Max) is { } key ? $"{key.Name} is {key.Range}, not {key.Text(plan)}"
            : plan.Byzantine.Count > plan.Witnesses ? $"{Byzantine} names {plan.Byzantine.Count} of {plan.Witnesses} witnesses"
            : plan.HasSmallLimits && (plan.MessagesPerBatch > plan.MessageCountMax || plan.PayloadBytes > 2_000)
            ? "hasSmallLimits allows at most 16 for messagesPerBatch and 2000 for payloadBytes"
        : plan.HasPurges && !plan.HasProofs && plan.AuditEveryMilliseconds > 0 ? "hasPurges needs hasProofs, or 0 for auditEveryMilliseconds"
        : plan.HasHostileOrganisation && (plan.AdminCommands == 0 || plan.RetainBytes + (long)plan.RetainMilliseconds > 0)
            ? "hasHostileOrganisation needs adminCommands, and 0 for retainBytes and retainMilliseconds"
        : WhyNotCombined(plan) is { } why ? why
        : plan.HasRestores && (plan.Changes == 0 || plan.LocalBytes + plan.TheftPpm > 0)
            ? "hasRestores needs changes, and does not go with localBytes or theftPpm"
        : plan is { HasRestores: true, IsCombined: false } && (plan.AdminCommands > 1 || plan.AuditEveryMilliseconds > 0)
            ? "without isCombined, hasRestores does not go with adminCommands above 1, or with auditEveryMilliseconds"
        : plan is { HasConsumers: true, IsCombined: false } && (plan.AdminCommands == 0 || plan.HasHostileOrganisation || plan.HasProofs)
            ? "hasConsumers needs adminCommands, and false for hasHostileOrganisation and hasProofs"
        : plan.Changes > 0 && plan.Byzantine.Count > plan.FaultyMax ? $"with changes, {Byzantine} names at most f witnesses"
        : plan.DelayMinMicroseconds > plan.DelayMaxMicroseconds ? "delayMinMicroseconds is above delayMaxMicroseconds"
            : null;

    private static string? WhyNotCombined(RunPlan plan) => plan switch
    {
        { IsCombined: false, Orderers: > 0 } => "orderers needs isCombined",
        { Orderers: 0, NextOrderers: > 0 } => "nextOrderers needs orderers",
        { HasJunkOrderer: true } and not { Orderers: 4, NextOrderers: 0 } => "hasJunkOrderer needs 4 for orderers and 0 for nextOrderers",
        { IsCombined: true } and not { Topics: 2, HasProofs: true, HasConsumers: true, AdminCommands: > 0, AuditEveryMilliseconds: > 0 } =>
            "isCombined needs 2 topics, hasProofs, hasConsumers, adminCommands and auditEveryMilliseconds",
        { IsCombined: true } and ({ HasClockJumps: true } or { HasSmallLimits: true } or { HasHostileOrganisation: true }) =>
            "isCombined does not go with clockJumpPpm, daysPassPpm, hasSmallLimits or hasHostileOrganisation",
        _ => null,
    };
}
