using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>What one run of a group is like. Each trouble is in only some runs, so that one does not hide another.</summary>
internal sealed record GroupPlan
{
    public const long TickMs = 100;
    public const long FaultsEndMs = 40_000;

    /// <summary>The time after which the manual says that a silent member counts as dead.</summary>
    public const long SilenceMs = 10_000;

    /// <summary>The wall clock at the start of a run.</summary>
    public const long EpochMs = 1_800_000_000_000;

    /// <summary>A large group without faults, whose members each do ten jobs of a second.</summary>
    public GroupPlan(int members)
    {
        IsForCost = true;
        IsGroup = true;
        Topics = 1;
        Members = members;
        DelayMaxMs = TickMs;
        Settings = new QueueSettings(MaxAckPending: 256, MaxDeliver: 5, AckWaitMs: null, AwaitsHandlers: true) { IsGroup = true };
    }

    public GroupPlan(Random random, Random filters)
    {
        IsGroup = !OneIn(10);
        Topics = IsGroup && OneIn(5) ? 2 : 1;
        Members = IsGroup ? random.Next(Topics, 5) : 1;
        HasStalls = IsGroup && OneIn(3);
        FaultsPerMinute = OneIn(4) ? 0 : random.Next(25);
        (DelayMaxMs, SkewMaxMs) = (random.Next(1, 5) * TickMs, OneIn(4) ? random.Next(OneIn(3) ? 20_000 : 2000) : 0);
        (HasKillers, HasDelayedJobs, HasLargeJobs, HasManyStreams) = (OneIn(4), OneIn(3), OneIn(4), OneIn(20));
        (DeletesJobs, HasResets, HasRetries) = (OneIn(4), IsGroup && OneIn(8), IsGroup && OneIn(4));
        (HasMalformedRecords, bool hasFilters, HasSmallBounds) = (IsGroup && OneIn(6), OneIn(8), OneIn(4));
        HasCopies = hasFilters && filters.Next(3) > 0;
        HasSubjects = hasFilters && (!HasCopies || filters.Next(2) == 0);
        NamesSubjects = HasSubjects && IsGroup && filters.Next(2) == 0;
        TypoUntilMs = HasSubjects ? filters.Next(20_000) : 0;
        bool awaitsHandlers = !OneIn(3);
        QueueSettings settings = new(1 << random.Next(7), random.Next(1, 6), awaitsHandlers && OneIn(4) ? null : 3000, awaitsHandlers)
        {
            PayloadBytesMax = OneIn(3) ? random.Next(60, 400) : int.MaxValue,
            CacheBytesMax = OneIn(3) ? random.Next(100, 3000) : 1 << 20,
            ReadyMax = OneIn(4) ? random.Next(1, 20) : 1000,
            IsGroup = IsGroup,
            Retention = new GroupRetention(
                IsGroup && OneIn(2) ? 500 << random.Next(7) : null,
                IsGroup && OneIn(4) ? random.Next(OneIn(4) ? 2000 : 30_000, 60_000) : null),
        };
        Settings = HasSmallBounds ? settings with { OpenMax = random.Next(2, 30), DelayedMax = random.Next(1, 10) } : settings;
        HasHostileSender = HasSmallBounds && OneIn(2);
        StopsAtGaps = filters.Next(3) == 1;
        HasLiar = IsGroup && OneIn(3);
        HasOutages = IsGroup && !HasLiar && OneIn(5);
        FrameDelayMaxMs = random.Next(3) * TickMs;
        if (Topics == 2 && OneIn(4))
        {
            // One topic's records soon push the other's claim out, and a newcomer's clock may be behind that claim.
            SkewMaxMs = 20_000;
            Settings = Settings with { Retention = new GroupRetention(Bytes: 2000, AgeMs: null) };
        }

        bool OneIn(int runs) => random.Next(runs) == 0;
    }

    /// <summary>The subjects that a group with subjects is meant to take.</summary>
    public static IReadOnlyList<string> Subjects { get; } = ["a", "b"];

    public QueueSettings Settings { get; }

    /// <summary>False for one consumer that keeps its records in a file.</summary>
    public bool IsGroup { get; }

    /// <summary>The number of topics with jobs.</summary>
    public int Topics { get; }

    public int Members { get; }

    public int FaultsPerMinute { get; }

    /// <summary>Whether members are cut off, frozen, or deaf to a stream. Otherwise the group is connected.</summary>
    public bool HasStalls { get; }

    /// <summary>The longest time that storing or reading a message takes without a stall.</summary>
    public long DelayMaxMs { get; }

    /// <summary>How far a member's wall clock may be from the true time. It also jumps within this range.</summary>
    public long SkewMaxMs { get; }

    /// <summary>The longest time that a frame takes to or from a correct witness.</summary>
    public long FrameDelayMaxMs { get; }

    /// <summary>Whether one witness drops, holds back and repeats frames, and lies about its seat.</summary>
    public bool HasLiar { get; }

    /// <summary>Whether all witnesses stand still at times.</summary>
    public bool HasOutages { get; }

    /// <summary>Whether the run measures what a job costs.</summary>
    public bool IsForCost { get; }

    public bool HasKillers { get; }

    public bool HasDelayedJobs { get; }

    public bool HasLargeJobs { get; }

    public bool HasManyStreams { get; }

    /// <summary>Whether retention deletes jobs, finished or not.</summary>
    public bool DeletesJobs { get; }

    /// <summary>Whether the members allow no gaps until one of them has stopped at a gap.</summary>
    public bool StopsAtGaps { get; }

    public bool HasResets { get; }

    /// <summary>Whether an operator retries dead letters.</summary>
    public bool HasRetries { get; }

    public bool HasMalformedRecords { get; }

    /// <summary>Whether senders repeat jobs, some jobs expire, and the members drop duplicates.</summary>
    public bool HasCopies { get; }

    /// <summary>Whether the group takes only the jobs with <see cref="Subjects"/>.</summary>
    public bool HasSubjects { get; }

    /// <summary>Whether the topic's owner has named those subjects, as it must for a topic that deletes finished jobs.</summary>
    public bool NamesSubjects { get; }

    /// <summary>Until then, the members run with mistyped subjects.</summary>
    public long TypoUntilMs { get; }

    /// <summary>Whether members reach their limits of open and delayed jobs.</summary>
    public bool HasSmallBounds { get; }

    /// <summary>Whether one sender delays more jobs than a member can hold, until long after the run.</summary>
    public bool HasHostileSender { get; }

    /// <summary>How soon every member of a connected group has heard a stored record.</summary>
    public long HeardWithinMs => DelayMaxMs + (2 * TickMs);
}
