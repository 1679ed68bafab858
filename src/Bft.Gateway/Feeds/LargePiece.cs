using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Gateway;

/// <summary>A part of a large message that is not encrypted, or the manifest that ends it.</summary>
/// <param name="Transfer">Names the large message among its publisher's.</param>
/// <param name="Part">The number of the part, or null for the manifest.</param>
/// <param name="Bytes">The length of the part, or of the whole message.</param>
/// <param name="Manifest">The manifest with its headers, unless it is malformed or too long.</param>
internal sealed record LargePiece(string Transfer, int? Part, long Bytes, Message? Manifest)
{
    /// <summary>A manifest has a hash for each part, and an entry keeps it in memory.</summary>
    public const int PartsMax = 1024;

    /// <summary>Returns null for any other message. The manifest is not copied.</summary>
    public static LargePiece? Of(in Message message) =>
        LargeMessages.PieceOf(message) is not var (transfer, part) ? null
        : part is not null ? new(transfer, part, message.Payload.Length, null)
        : LargeMessages.LengthOf(message) is { } length && message.Payload.Length <= 64 * PartsMax ? new(transfer, null, length, message)
        : new(transfer, null, 0, null);
}
