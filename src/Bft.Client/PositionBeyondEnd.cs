using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>A reader has passed batches that the witnesses do not have. They have lost data, or the position is wrong.</summary>
public sealed record PositionBeyondEnd : ClientNotice
{
    internal PositionBeyondEnd(Topic topic, IReadOnlyList<Slot> batches)
    {
        Topic = topic;
        Batches = batches;
    }

    /// <summary>The topic.</summary>
    public Topic Topic { get; }

    /// <summary>The last batch that the reader has passed in each such stream. There is at least one.</summary>
    public IReadOnlyList<Slot> Batches { get; }

    /// <summary>Sentences for people.</summary>
    public string Description =>
        $"The position in topic '{Topic}' is beyond its end: the witnesses do not have batch {Batches[0].Sequence} of stream "
        + $"{Batches[0].Stream}, which this reader has passed. "
        + (Batches.Count > 1 ? $"There are {Batches.Count} such streams. " : "")
        + "The witnesses have lost data, perhaps in a restore from backups, or the position is wrong. "
        + "The reader can miss new messages until its position is reset.";
}
