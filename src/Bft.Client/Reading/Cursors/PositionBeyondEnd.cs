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

    /// <summary>Whether the operators have ever declared a restore of the cluster from backups.</summary>
    public bool IsAfterRestore { get; internal init; }

    /// <summary>Sentences for people.</summary>
    public string Description =>
        $"The position in topic '{Topic}' is beyond its end: the witnesses do not have batch {Batches[0].Sequence} of stream "
        + $"{Batches[0].Stream}, which this reader has passed. "
        + (Batches.Count > 1 ? $"There are {Batches.Count} such streams. " : "")
        + (IsAfterRestore
            ? "The cluster was restored from backups. If the reader passed those batches before that, they are lost, and it misses no new message."
            : "The witnesses have lost data, perhaps in a restore from backups, or the position is wrong. "
                + "The reader can miss new messages until a restore is declared or its position is reset.");
}
