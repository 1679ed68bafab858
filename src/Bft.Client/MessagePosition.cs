using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Identifies one certified message. It is the same for the publisher and for every reader.</summary>
/// <param name="Stream">The message's stream.</param>
/// <param name="Sequence">The position of its batch in the stream.</param>
/// <param name="Index">Its position in the batch, from 0.</param>
public readonly record struct MessagePosition(StreamId Stream, Sequence Sequence, int Index)
{
    /// <summary>Returns <c>stream:sequence:index</c>.</summary>
    public override string ToString() => FormattableString.Invariant($"{Stream}:{Sequence.Value}:{Index}");
}
