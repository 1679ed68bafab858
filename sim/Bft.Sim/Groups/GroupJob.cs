using Bft.Client;
using Bft.Messaging;

namespace Bft.Sim.Groups;

internal enum JobKind
{
    /// <summary>It succeeds, unless the run makes it fail by chance.</summary>
    Ordinary,

    /// <summary>Its handler always fails.</summary>
    Poison,

    /// <summary>It crashes the process that runs it.</summary>
    Killer,

    /// <summary>It needs no handler, like a part of a large message.</summary>
    NoJob,

    /// <summary>It has expired when it is taken, so no handler gets it.</summary>
    Expired,
}

/// <summary>A message of a simulated topic of jobs, or a retried dead letter.</summary>
internal sealed class GroupJob(MessagePosition position, JobFacts facts, JobKind kind, long publishedAtMs)
{
    private readonly Dictionary<long, JobStory> _stories = [];

    public MessagePosition Position => position;

    public JobFacts Facts => facts;

    public JobRange Range => facts.Id.Range(facts.EndsBatch);

    public JobKind Kind => kind;

    public long PublishedAtMs => publishedAtMs;

    /// <summary>The last job before it with the same stream and key that its sender did not delay.</summary>
    public GroupJob? Previous { get; init; }

    /// <summary>The last job before it with the same id and payload.</summary>
    public GroupJob? EarlierCopy { get; init; }

    public string Subject { get; init; } = "a";

    /// <summary>Whether the group is not meant to run it.</summary>
    public bool IsForeign => !GroupPlan.Subjects.Contains(Subject, StringComparer.Ordinal);

    /// <summary>For a retried dead letter, the generation of the progress in which it was retried.</summary>
    public long? RetriedIn { get; init; }

    /// <summary>Whether retention has deleted it.</summary>
    public bool IsDeleted { get; set; }

    /// <summary>Whether a handler has completed it or an earlier copy of it, before or after any reset.</summary>
    public bool WasHandled => _stories.Values.Any(story => story.Calls.Exists(call => call.Outcome == Outcome.Acked)) || EarlierCopy?.WasHandled == true;

    /// <summary>The latest due time of it and its earlier copies.</summary>
    public long LatestDueMs => Math.Max(facts.DueMs, EarlierCopy?.LatestDueMs ?? 0);

    /// <summary>A reset begins a new generation of the progress, and with it a new story of each job.</summary>
    public JobStory StoryIn(long generation) => _stories.TryGetValue(generation, out JobStory? known)
        ? known
        : _stories[generation] = new JobStory(this, generation) { IsFinished = kind == JobKind.NoJob || IsForeign || RetriedIn < generation };

    public override string ToString() =>
        FormattableString.Invariant($"{facts.Id.Stream.Low:x8}/{facts.Id.At.Sequence}/{facts.Id.At.Index}");
}
