namespace Bft.Client;

/// <summary>A receipt was not made, because it would reveal messages that nobody asked it for.</summary>
/// <remarks>A receipt holds whole chunks. The other messages in the chunks of its own are their <em>neighbours</em>.</remarks>
public sealed class SharedChunkException : BftException
{
    private SharedChunkException(int neighbours)
        : base($"The receipt would also reveal {(neighbours == 1 ? "1 other message" : $"{neighbours} other messages")} "
            + "of the same chunk. Publish with PublishAsync or KeepReceipts, which give each message a chunk of its own, "
            + "or accept them with ToReceiptWithNeighbours.") => Neighbours = neighbours;

    /// <summary>The number of other messages that the receipt would hold.</summary>
    public int Neighbours { get; }

    internal static void ThrowIfAny(IReadOnlyList<int> neighbours)
    {
        if (neighbours.Count > 0)
        {
            throw new SharedChunkException(neighbours.Count);
        }
    }
}
