namespace Bft.Sim;

/// <summary>What a Byzantine witness is made of.</summary>
public enum AdversaryKind
{
    /// <summary>Two unmodified instances of one identity, each shown to a part of the cluster.</summary>
    Twins,

    /// <summary>A witness whose messages are bent one by one: other numbers, stale replays, omissions, doubles, to a subset.</summary>
    Mutator,

    /// <summary>A party that follows a script with the others of its kind, and reads honest traffic.</summary>
    Colluder,

    /// <summary>It says nothing at all.</summary>
    Silent,
}

/// <summary>Everything about a run but its seed: the cluster, its load, and the weights of its faults. Read from YAML, or drawn by a profile.</summary>
/// <remarks>Weights are parts per million of the occasions that they name; 0 switches a fault off. Times are virtual.</remarks>
public sealed record RunPlan
{
    /// <summary>W4: a witness's memory for early batches, small enough to be reached. Unit: bytes.</summary>
    public const int HeldBytesMax = 64 * 1024;

    /// <summary>C3: the acks for unknown streams that a witness keeps of each peer.</summary>
    public const int UnknownAcksMax = 64;

    /// <summary>n, from 4 to 13.</summary>
    public int Witnesses { get; init; } = 4;

    /// <summary>Byzantine witnesses; at most f, except beyond-f.</summary>
    public IReadOnlyList<AdversaryKind> Byzantine { get; init; } = [];

    /// <summary>Correct publishers.</summary>
    public int Publishers { get; init; } = 1;

    /// <summary>Publishers that sign whatever helps a fork.</summary>
    public int ByzantinePublishers { get; init; }

    public int Receivers { get; init; } = 1;

    /// <summary>Receivers that flood, lie and never read.</summary>
    public int ByzantineReceivers { get; init; }

    /// <summary>Topics; publishers and receivers are spread over them.</summary>
    public int Topics { get; init; } = 1;

    /// <summary>W.</summary>
    public int WindowSlots { get; init; } = 16;

    /// <summary>K: live incarnations of a publisher in a topic.</summary>
    public int LiveIncarnations { get; init; } = 8;

    /// <summary>Batches of all correct publishers together.</summary>
    public int Broadcasts { get; init; } = 40;

    public int MessagesPerBatch { get; init; } = 1;

    /// <summary>Payload of a message. Unit: bytes.</summary>
    public int PayloadBytes { get; init; } = 16;

    /// <summary>Mean time between two batches of a publisher. Unit: microseconds.</summary>
    public int BroadcastEveryMicroseconds { get; init; } = 20_000;

    /// <summary>The hosts' tick. Unit: milliseconds.</summary>
    public int TickMilliseconds { get; init; } = 50;

    /// <summary>How long chaos lasts before the core heals. Unit: milliseconds.</summary>
    public int ChaosMilliseconds { get; init; } = 5_000;

    /// <summary>After the chaos: validity and totality must hold within this time. Unit: milliseconds; 0 derives it from the plan.</summary>
    public int HealMilliseconds { get; init; }

    /// <summary>After all that is due has happened: so long nothing wrong may happen. Unit: milliseconds.</summary>
    public int QuietMilliseconds { get; init; } = 5_000;

    /// <summary>Connections keep order and lose nothing but by breaking, as TCP does; otherwise each message fends for itself.</summary>
    public bool IsOrdered { get; init; } = true;

    /// <summary>Unit: microseconds.</summary>
    public int DelayMinMicroseconds { get; init; } = 50;

    /// <summary>Unit: microseconds.</summary>
    public int DelayMaxMicroseconds { get; init; } = 1_000;

    /// <summary>Messages that take up to a hundred times as long.</summary>
    public int DelayTailPpm { get; init; }

    /// <summary>Messages lost; with <see cref="IsOrdered"/> the connection breaks there.</summary>
    public int LossPpm { get; init; }

    public int DuplicatePpm { get; init; }

    /// <summary>Messages that come once more up to half a minute later, on another connection perhaps.</summary>
    public int OldDuplicatePpm { get; init; }

    /// <summary>Per party and tick: it is cut off from some others, in one direction or both, for a while.</summary>
    public int PartitionPpm { get; init; }

    /// <summary>Per party and tick.</summary>
    public int CrashPpm { get; init; }

    /// <summary>Per commit of a witness: it dies at a write, a flush, or among the messages that follow.</summary>
    public int CrashAtCommitPpm { get; init; }

    /// <summary>Whole-cluster crashes, per tick.</summary>
    public int CrashAllPpm { get; init; }

    /// <summary>How long a crashed party stays down at most. Unit: milliseconds.</summary>
    public int DownMilliseconds { get; init; } = 1_000;

    /// <summary>Per crash: it never comes back (it counts against f).</summary>
    public int GoneForEverPpm { get; init; }

    /// <summary>At a crash unflushed sectors are lost, kept or torn by lot; else all are kept (a killed process).</summary>
    public int PowerCutPpm { get; init; } = 500_000;

    /// <summary>Time of a write and flush. Unit: microseconds, at most.</summary>
    public int DiskMicroseconds { get; init; } = 300;

    /// <summary>Per commit: EIO at a write or flush.</summary>
    public int DiskFailPpm { get; init; }

    /// <summary>Per commit: the disk is full for a while.</summary>
    public int DiskFullPpm { get; init; }

    /// <summary>Per restart, against f: a bit of a closed file is flipped.</summary>
    public int BitRotPpm { get; init; }

    /// <summary>Per restart, against f: a sector holds what was written elsewhere.</summary>
    public int MisdirectedPpm { get; init; }

    /// <summary>Per restart, against f: the disk is as it was at an earlier start.</summary>
    public int RollBackPpm { get; init; }

    /// <summary>Per restart, against f: the disk is empty.</summary>
    public int WipePpm { get; init; }

    /// <summary>Per publisher and tick, beside <see cref="CrashPpm"/>.</summary>
    public int PublisherCrashPpm { get; init; }

    /// <summary>Per restart of a publisher: its journal is lost (P7).</summary>
    public int PublisherWipePpm { get; init; }

    /// <summary>Further publishers that share one key, have no journal, and end after a few batches to start again (P8, P9).</summary>
    public int Replicas { get; init; }

    /// <summary>Per restart of a publisher: its journal is as it was at an earlier start (P7). It counts as faulty then.</summary>
    public int PublisherRollBackPpm { get; init; }

    /// <summary>P6: publishers begin a new incarnation when one witness calls for it and nothing is covered for so long. Unit: ticks.</summary>
    public int RetiredTicks { get; init; } = 100;

    /// <summary>Clocks differ by up to so much. Unit: milliseconds.</summary>
    public int ClockSkewMilliseconds { get; init; }

    /// <summary>Per party and tick: its clock jumps, at most an hour.</summary>
    public int ClockJumpPpm { get; init; }

    /// <summary>Per party and tick: it does nothing for up to five seconds, then all at once.</summary>
    public int PausePpm { get; init; }

    /// <summary>A segment of a journal. Unit: bytes, at least 4 KiB.</summary>
    public int SegmentBytes { get; init; } = 64 * 1024;

    /// <summary>Bodies kept per topic. Unit: bytes; 0 keeps all.</summary>
    public int RetainBytes { get; init; }

    /// <summary>Per witness and tick: it makes a checkpoint, whether much was cut or not.</summary>
    public int CheckpointPpm { get; init; }

    /// <summary>Per tick of one witness: something certified that it stores rots in a segment that nothing is written to any more. It stays correct, and others repair it.</summary>
    public int StoreRotPpm { get; init; }

    /// <summary>Receivers commit so many milliseconds after delivery, at most.</summary>
    public int TakeMilliseconds { get; init; } = 5;

    /// <summary>Per delivery, in the chaos: the receiver's application takes nothing for up to nine seconds (R6).</summary>
    public int NapPpm { get; init; }

    /// <summary>A receiver's queue; a witness has twice as much on its way to one reader. Unit: bytes.</summary>
    public int QueueBytes { get; init; } = 16 * 1024;

    /// <summary>Ed25519 instead of the registry.</summary>
    public bool RealSignatures { get; init; }

    /// <summary>Per frame and tick of a Byzantine witness or client: it forges one credential.</summary>
    public int ForgeryPpm { get; init; }

    /// <summary>Per tick: a client tries what the policy forbids. Above 0, the policies exclude some clients.</summary>
    public int TrespassPpm { get; init; }

    /// <summary>Per restart, against f: a whole commit stands in the wrong place.</summary>
    public int MisplacedCommitPpm { get; init; }

    /// <summary>Per tick: all clocks move forward together, by up to three days.</summary>
    public int DaysPassPpm { get; init; }

    /// <summary>Messages lost after the core has healed.</summary>
    public int LastingLossPpm { get; init; }

    /// <summary>Per tick, also after the core has healed: Byzantine parties flood the witnesses.</summary>
    public int FloodPpm { get; init; }

    /// <summary>Fetches and subscriptions that a Byzantine witness keeps alive without progress.</summary>
    public int StallPpm { get; init; }

    /// <summary>Frames in which a Byzantine witness mixes good items with worthless ones, or that it sends amid a flood.</summary>
    public int MixturePpm { get; init; }

    /// <summary>How long bodies are kept. Unit: milliseconds; 0 keeps them for ever.</summary>
    public int RetainMilliseconds { get; init; }

    /// <summary>How long statements and certificates are kept. Unit: milliseconds; 0 keeps them for ever.</summary>
    public int RetainHistoryMilliseconds { get; init; }

    /// <summary>The first so many witnesses delete nothing.</summary>
    public int WitnessesKeepingAll { get; init; }

    /// <summary>Publishers compress their batches.</summary>
    public bool IsCompressed { get; init; }

    /// <summary>Messages have subjects, keys, content types and headers.</summary>
    public bool HasRichMessages { get; init; }

    /// <summary>The limits on batches, streams and uncertified slots are small enough to be reached.</summary>
    public bool HasSmallLimits { get; init; }

    /// <summary>Witnesses and publishers use the product's default timeouts instead of shorter ones.</summary>
    public bool HasRealTimeouts { get; init; }

    /// <summary>The size of the segments that a correct witness keeps on its disk. With 0 it has no object store.</summary>
    public int LocalBytes { get; init; }

    /// <summary>Requests to an object store that go wrong.</summary>
    public int ObjectFaultPpm { get; init; }

    /// <summary>Changes of committee. Each later committee has as many Byzantine members as the first, or f of its own.</summary>
    public int Changes { get; init; }

    /// <summary>One or more of the changes are restores of all witnesses from snapshots of different times.</summary>
    public bool HasRestores { get; init; }

    /// <summary>B4: Byzantine witnesses delete all that they can, and name those floors. The others' retention never applies.</summary>
    public bool HasFalseFloors { get; init; }

    /// <summary>R12: receivers stop at a gap, and their operator accepts it and starts them again.</summary>
    public bool StopsAtGaps { get; init; }

    /// <summary>Further witnesses, which the changes may add.</summary>
    public int Joiners { get; init; }

    /// <summary>Each change replaces so many members. With 0 the seed decides what a change does.</summary>
    public int ReplacedPerChange { get; init; }

    /// <summary>Changes in which the operators first approve rival proposals.</summary>
    public int SplitVotePpm { get; init; }

    /// <summary>Changes before which the operators approve another proposal, and drop it.</summary>
    public int DroppedPlanPpm { get; init; }

    /// <summary>Members confirm only what is ready (E4). The runs without it show that safety does not depend on that.</summary>
    public bool ChecksReadiness { get; init; }

    /// <summary>Per tick of a Byzantine witness: it forges with retired keys.</summary>
    public int TheftPpm { get; init; }

    /// <summary>Per change, a member is slow. Per run, a reader is away, or the body of an open batch is lost.</summary>
    public int TakeOverFaultPpm { get; init; }

    /// <summary>The mean pause of a client that lists topics and reads them to their end (R8, R9). With 0 there is none.</summary>
    public int AuditEveryMilliseconds { get; init; }

    /// <summary>The commands of each admin of the directory. With 0 the cluster has no organisations.</summary>
    public int AdminCommands { get; init; }

    /// <summary>The admins also purge topics.</summary>
    public bool HasPurges { get; init; }

    /// <summary>The auditor makes exports with heads, and the admins also make topics append-only.</summary>
    public bool HasProofs { get; init; }

    /// <summary>Topics keep their messages until tenants are done with them, and disks run short of room (U1 to U3, S5).</summary>
    public bool HasConsumers { get; init; }

    /// <summary>One organisation fills every share that it can reach, and the shares are tiny (D7, D8).</summary>
    public bool HasHostileOrganisation { get; init; }

    /// <summary>An honest and a hostile organisation own a topic each, and a relay forges exports and receipts of both (H4).</summary>
    public bool IsCombined { get; init; }

    /// <summary>The first orderers of the honest organisation's topic. With 0 it has no order.</summary>
    public int Orderers { get; init; }

    /// <summary>The orderers that replace them. The first ones then help the relay.</summary>
    public int NextOrderers { get; init; }

    /// <summary>The last of the first orderers fills the owner's share with junk (A4).</summary>
    public bool HasJunkOrderer { get; init; }

    /// <summary>A publisher's certificate waits for its next batch, and travels in that batch's frame (P5).</summary>
    public bool CarriesCertificates { get; init; }

    public int AllWitnesses => Witnesses + Joiners;

    /// <summary>f: what the protocol tolerates of n. The simulator's own arithmetic, on purpose.</summary>
    public int FaultyMax => (Witnesses - 1) / 3;

    /// <summary>The fewest witnesses of which any two sets share more than f.</summary>
    public int Quorum => ((Witnesses + FaultyMax) / 2) + 1;

    /// <summary>n − f.</summary>
    public int Responsive => Witnesses - FaultyMax;

    public bool HasRetention => RetainBytes > 0 || RetainMilliseconds > 0 || HasHostileOrganisation || HasConsumers;

    public bool HasClockJumps => ClockJumpPpm > 0 || DaysPassPpm > 0;

    public int BatchBytesMax => HasSmallLimits ? 64 * 1024 : 4 * 1024 * 1024;

    public int MessageBytesMax => BatchBytesMax / 2;

    public int MessageCountMax => HasSmallLimits ? 16 : 65_536;

    public int StreamsPerPublisherMax => HasSmallLimits ? 48 : 65_536;

    public int UncertifiedSlotsMax => HasSmallLimits ? 64 : 16_384;

    /// <summary>E6: the entries of one inventory that a member holds before it stops reading.</summary>
    public int InventoryPendingMax => HasSmallLimits ? 8 : 65_536;

    /// <summary>The limits that only a flood can reach are small too.</summary>
    public bool HasSmallShares => HasSmallLimits && (FloodPpm > 0 || HasHostileOrganisation);

    public int UncertifiedBytesMax => HasSmallShares ? 512 * 1024 : 512 * 1024 * 1024;

    public int StreamsMax => HasSmallShares ? 72 : 262_144;

    public int StreamsGuaranteed => HasSmallShares ? 32 : 256;

    public int ProvenStreamsMax => HasSmallShares ? 4 : 64;

    /// <summary>W8: the timeout of a fetch. The real one is a second.</summary>
    public int FetchTimeoutTicks => HasRealTimeouts ? 50 : 6;
}
