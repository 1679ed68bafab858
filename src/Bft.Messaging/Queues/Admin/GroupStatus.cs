using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>What the last record of its leader says about a member.</summary>
public enum GroupMemberState
{
    /// <summary>It holds jobs, and its leader was heard within the last 10 s.</summary>
    Working,

    /// <summary>It holds no job. An idle leader writes nothing, so the whole group may also have crashed since.</summary>
    Idle,

    /// <summary>It holds jobs, but its leader was not heard for 10 s, so the group has no running member.</summary>
    Silent,
}

/// <summary>A process that has joined a group, and has neither left nor been found dead.</summary>
public sealed record GroupMember
{
    internal GroupMember()
    {
    }

    /// <summary>The member's key. Several members may share it.</summary>
    public PublicKey Key { get; internal init; }

    /// <summary>The key's name in cluster.yaml or the directory, or null if it has none. A retired key keeps it.</summary>
    public string? Name { get; internal init; }

    /// <summary>Names its process, which tells members with one key apart.</summary>
    public string Id { get; internal init; } = "";

    /// <summary>Whether it hands out the topic's jobs.</summary>
    public bool IsLeader { get; internal init; }

    /// <summary>What is known about it.</summary>
    public GroupMemberState State { get; internal init; }

    /// <summary>When the witnesses stored its leader's last record.</summary>
    public DateTimeOffset LastHeard { get; internal init; }

    /// <summary>The jobs that it runs, or has claimed to run next.</summary>
    public int Jobs { get; internal init; }
}

/// <summary>An open job whose deliveries have failed.</summary>
/// <param name="Position">The job.</param>
/// <param name="Failures">Its deliveries that have failed, or that a crash may have ended.</param>
/// <param name="NextTry">When it may run again, or null if it runs or waits for a worker.</param>
internal sealed record FailingJob(MessagePosition Position, int Failures, DateTimeOffset? NextTry);

/// <summary>How far a group is in one topic.</summary>
public sealed record GroupTopicStatus
{
    internal GroupTopicStatus()
    {
    }

    /// <summary>The topic of the jobs.</summary>
    public Topic Topic { get; internal init; }

    /// <summary>Whether retention has deleted progress. The group then needs a reset, and its jobs are not counted.</summary>
    public bool IsProgressLost { get; internal init; }

    /// <summary>The jobs that are not finished, including those that run or are delayed.</summary>
    public long Open { get; internal init; }

    /// <summary>The open jobs that a working member runs, or has claimed to run next.</summary>
    public long Running { get; internal init; }

    /// <summary>The open jobs that wait for their time, or for their next delivery after a failure.</summary>
    public long Delayed { get; internal init; }

    /// <summary>When the oldest open job was stored, or null if there is none.</summary>
    public DateTimeOffset? Oldest { get; internal init; }

    /// <summary>The dead letters that were neither retried nor dropped, or null if this client may not read them.</summary>
    public long? DeadLetters { get; internal init; }

    /// <summary>
    /// False if there was more to read than <see cref="GroupAdminOptions.ReadBytesMax"/>. The open jobs may then include
    /// expired ones and parts of large ones, and there may be more delayed jobs and dead letters.
    /// </summary>
    public bool IsExact { get; internal init; }

    /// <summary>The members that work on the topic.</summary>
    public IReadOnlyList<GroupMember> Members { get; internal init; } = [];

    /// <summary>The open jobs that have failed most often. There are at most five.</summary>
    internal IReadOnlyList<FailingJob> Failing { get; init; } = [];

    /// <summary>Since when the oldest job that is due and does not run has been waiting, or null if none waits.</summary>
    internal DateTimeOffset? WaitingSince { get; init; }
}

/// <summary>How far a group is in each of its topics.</summary>
public sealed record GroupStatus
{
    internal GroupStatus()
    {
    }

    /// <summary>The topics, in the order of their names.</summary>
    public IReadOnlyList<GroupTopicStatus> Topics { get; internal init; } = [];

    /// <summary>How many more topics the group has. They have no messages, or this client may not read them.</summary>
    public int UnlistedTopics { get; internal init; }

    /// <summary>Whether retention has deleted records of the group, so that a topic that is not listed needs a reset.</summary>
    public bool MayLackTopics { get; internal init; }

    /// <inheritdoc cref="GroupHistory.LetterTopics"/>
    internal IReadOnlyList<Topic> LetterTopics { get; init; } = [];

    /// <summary>The least number of dead letters that no topic counts, because their jobs are purged or this client may not read them.</summary>
    internal int OtherLetters { get; init; }
}
