using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Checks content against the manifest of a large message, which is the message in its receipt.</summary>
public static class LargeMessages
{
    /// <summary>Returns the content's length, or null unless the message is a manifest that is not encrypted.</summary>
    public static long? LengthOf(in Message manifest) => Manifest.In(manifest)?.Length;

    /// <summary>Tells whether a stream goes on with the whole content. It reads no further than that.</summary>
    public static bool Matches(in Message manifest, Stream content) => Manifest.In(manifest)?.Matches(content) == true;
}
