using Bft.Protocol;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Checks content against the manifest of a large message, which is the message in its receipt.</summary>
internal static class LargeMessages
{
    /// <summary>Returns the content's length, or null unless the message is a manifest that is not encrypted.</summary>
    public static long? LengthOf(in Message manifest) => Manifest.In(manifest)?.Length;

    /// <summary>Returns the length of the parts into which a large message is split in a cluster.</summary>
    public static int PartBytesIn(ClusterLimits limits)
    {
        ArgumentNullException.ThrowIfNull(limits);
        return Math.Min(Manifest.PartBytesMax, limits.MessageBytesMax / 2);
    }

    /// <summary>Tells which large message a message belongs to, and which part it is unless it is the manifest.</summary>
    /// <returns>Null for other messages, and for encrypted ones.</returns>
    public static (string Transfer, int? Part)? PieceOf(in Message message) =>
        Envelope.Read(message, out Envelope envelope) is null && envelope is { Transfer: { } transfer, IsSealed: false }
            ? (transfer, envelope.Part)
            : null;

    /// <summary>Tells whether a stream goes on with the whole content. It reads no further than that.</summary>
    public static bool Matches(in Message manifest, Stream content) => Manifest.In(manifest)?.Matches(content) == true;
}
