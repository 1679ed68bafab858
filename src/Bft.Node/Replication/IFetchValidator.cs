using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Validates a peer's replies to one fetch as they arrive.</summary>
internal interface IFetchValidator
{
    /// <summary>What to ask the peer for.</summary>
    FetchFrame Request { get; }

    /// <summary>The peer has no more.</summary>
    bool IsComplete { get; }

    /// <summary>A frame after the session's own.</summary>
    ValidatedFrame Take(IFetchReply frame);
}
