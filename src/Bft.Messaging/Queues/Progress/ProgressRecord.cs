namespace Bft.Messaging;

/// <summary>Changes of the progress in one topic, or in a snapshot all of it.</summary>
/// <param name="Subject">Names the topic of the jobs.</param>
/// <param name="Generation">See <see cref="TopicProgress.Generation"/>.</param>
/// <param name="Finished">Finished ranges, in order within each stream.</param>
/// <param name="Marks">Marks, in order within each stream.</param>
/// <param name="Version1">What <see cref="Version1Migration"/> has not converted yet.</param>
internal sealed record ProgressSection(
    string Subject, long Generation, IEnumerable<JobRange> Finished, IEnumerable<(JobId Id, Mark Value)> Marks, GroupRecord? Version1 = null)
{
    /// <summary>The finished ranges that no handler has completed, in order within each stream.</summary>
    public IEnumerable<JobRange> Unhandled { get; init; } = [];

    /// <summary>In a snapshot, the topic's <see cref="SubjectClaim"/>, unless the messages' header has it.</summary>
    public string Claim { get; init; } = SubjectClaim.Any;
}

/// <summary>What a writer says about itself in each record.</summary>
internal sealed record MemberState
{
    /// <summary>A random number for the member's process. It is 0 in a record of an operator's command.</summary>
    public ulong Run { get; init; }

    /// <summary>Counts the leader's records from 1.</summary>
    public long Number { get; init; }

    /// <summary>The member's clock, in milliseconds since 1970.</summary>
    public long TimeMs { get; init; }

    /// <summary>Whether the member has waited out all earlier terms.</summary>
    public bool IsLeading { get; init; }

    /// <summary>Whether this is the term's last record.</summary>
    public bool IsLeaving { get; init; }

    /// <summary>Whether the member lacks progress that retention has deleted, and asks the leaders of other topics for a snapshot.</summary>
    public bool WantsSnapshot { get; init; }
}

/// <summary>Makes a record a snapshot, which replaces all records that it covers.</summary>
/// <param name="Covers">For each stream of the group's topic, the first batch that the snapshot may not include.</param>
/// <param name="HasAllTopics">False if the progress in a topic that it does not list may have been lost.</param>
internal sealed record SnapshotScope(IReadOnlyDictionary<StreamKey, ulong> Covers, bool HasAllTopics);

/// <summary>A group record of version 2. <see cref="RecordCodec"/> turns it into one or more messages.</summary>
internal sealed record ProgressRecord(MemberState Member, IReadOnlyList<ProgressSection> Sections, SnapshotScope? Snapshot = null);
