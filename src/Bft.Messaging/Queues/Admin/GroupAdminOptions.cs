namespace Bft.Messaging;

/// <summary>How a <see cref="GroupAdmin"/> finds and counts a group's jobs.</summary>
public sealed record GroupAdminOptions
{
    /// <summary>The topic of dead letters to use.</summary>
    /// <value>The default is each <see cref="ConsumeOptions.DeadLetterTopic"/> that the group's records name.</value>
    public string? DeadLetterTopic { get; init; }

    /// <summary>About how much of a topic is read to count its open jobs or its dead letters.</summary>
    /// <value>At least 1. The default is 16 MiB.</value>
    public long ReadBytesMax { get; init; } = OpenJobCounter.DefaultReadBytesMax;
}
