using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>What really happened to a job since the last reset.</summary>
internal sealed class JobStory(GroupJob job, long generation)
{
    public GroupJob Job => job;

    public long Generation => generation;

    public List<HandlerCall> Calls { get; } = [];

    /// <summary>Whether a handler has completed it, its dead letter is stored, or a reset has skipped it.</summary>
    public bool IsFinished { get; set; }

    /// <summary>Whether the group still has to run it.</summary>
    public bool IsOpen => !IsFinished && !job.IsDeleted;

    /// <summary>When a record that calls it finished was first stored.</summary>
    public long? SavedAtMs { get; set; }

    /// <summary>Its newest mark in the stored records.</summary>
    public Mark Mark { get; set; }

    /// <summary>The runs that stored records have named as its holder, with the count of that mark and its writer.</summary>
    public HashSet<(ulong Run, int Count, ProcessLife? Writer)> Holders { get; } = [];

    /// <summary>Since when nothing has kept it from running.</summary>
    public long? WaitingSinceMs { get; set; }
}
