using Bft.Protocol.Bodies;

namespace Bft.Gateway;

/// <summary>A client's message that has passed all checks.</summary>
internal sealed record Publication(TopicWriter Writer, Message Message, bool IsRetained);
