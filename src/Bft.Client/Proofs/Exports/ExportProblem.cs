using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What is wrong with an export or a receipt.</summary>
public enum ExportProblemKind
{
    /// <summary>Batches are missing.</summary>
    Gap,

    /// <summary>A batch is in the wrong place, or comes twice.</summary>
    Order,

    /// <summary>A batch or its proof is not what the witnesses certified.</summary>
    Altered,

    /// <summary>The file is truncated, malformed, or of another cluster.</summary>
    Damaged,

    /// <summary>The file is of another topic, publisher or order than the caller expects.</summary>
    Unexpected,
}

/// <summary>One reason to reject an export or a receipt.</summary>
/// <param name="Kind">What is wrong.</param>
/// <param name="Slot">The first batch that is concerned, if that is known.</param>
/// <param name="Offset">The byte at which the record starts that shows the problem.</param>
/// <param name="Description">A sentence for people, which includes the position.</param>
public sealed record ExportProblem(ExportProblemKind Kind, Slot? Slot, long Offset, string Description);

/// <summary>The part of one stream that an export holds.</summary>
/// <param name="Header">The stream.</param>
/// <param name="First">Its first batch in the export.</param>
/// <param name="Last">Its last batch in the export.</param>
/// <param name="Messages">The number of messages in those batches.</param>
public sealed record ExportedSpan(StreamHeader Header, Sequence First, Sequence Last, long Messages)
{
    /// <summary>Whether the export has the publisher's own signature for them. Otherwise only the witnesses say who wrote them.</summary>
    public bool IsSignedByPublisher { get; init; }
}

/// <summary>A publisher's signed statement that one of its streams continues an earlier one.</summary>
public sealed class ExportedLink
{
    internal ExportedLink(StreamId stream, StreamHeader target, Sequence sequence) => (Stream, Target, Sequence) = (stream, target, sequence);

    /// <summary>The later stream, whose first batch holds the link.</summary>
    public StreamId Stream { get; }

    /// <summary>The earlier stream.</summary>
    public StreamHeader Target { get; }

    /// <summary>The batch of the earlier stream after which the later one began.</summary>
    public Sequence Sequence { get; }

    internal Slot Slot => new(Target.Id, Sequence);
}
