using System.Buffers;
using System.Globalization;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Identifies one certified message. It is the same for the publisher and for every reader.</summary>
/// <param name="Stream">The message's stream.</param>
/// <param name="Sequence">The position of its batch in the stream.</param>
/// <param name="Index">Its position in the batch, from 0.</param>
public readonly record struct MessagePosition(StreamId Stream, Sequence Sequence, int Index)
{
    /// <summary>Reads what <see cref="ToString"/> returns.</summary>
    public static bool TryParse(string? text, out MessagePosition position)
    {
        Span<byte> id = stackalloc byte[Digest.Length];
        if (text?.Split(':') is [{ Length: 2 * Digest.Length } stream, var batch, var message]
            && Convert.FromHexString(stream, id, out _, out _) == OperationStatus.Done
            && ulong.TryParse(batch, NumberStyles.None, CultureInfo.InvariantCulture, out ulong number)
            && Sequence.TryCreate(number, out Sequence sequence)
            && int.TryParse(message, NumberStyles.None, CultureInfo.InvariantCulture, out int index))
        {
            position = new MessagePosition(new StreamId(new Digest(id)), sequence, index);
            return true;
        }

        position = default;
        return false;
    }

    /// <summary>Returns <c>stream:sequence:index</c>.</summary>
    public override string ToString() => FormattableString.Invariant($"{Stream}:{Sequence.Value}:{Index}");
}
