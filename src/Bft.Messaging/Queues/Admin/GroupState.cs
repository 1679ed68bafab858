namespace Bft.Messaging;

/// <summary>What a group's records say about one topic of jobs, beside the progress.</summary>
/// <param name="Name">The group, or null for a consumer without one.</param>
internal sealed record GroupState(string? Name)
{
    /// <summary>The last watermark of the highest term that has written one.</summary>
    public Watermark? Watermark { get; private init; }

    /// <summary>When the last record was written, by its writer's clock, or 0.</summary>
    public long RecordedMs { get; private init; }

    /// <summary>Whether the jobs that its members hold are running.</summary>
    public bool IsWorking { get; init; }

    private long WatermarkTerm { get; init; }

    /// <summary>Returns the state after a message about the topic.</summary>
    public GroupState After(GroupMessage message, LogEntry entry)
    {
        if (entry.Watermark is not null && message.Term.Own >= WatermarkTerm)
        {
            return this with { Watermark = entry.Watermark, WatermarkTerm = message.Term.Own };
        }

        return entry.Record is { } record ? this with { RecordedMs = Math.Max(RecordedMs, record.Member.TimeMs) } : this;
    }
}
