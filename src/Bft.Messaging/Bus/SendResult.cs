using Bft.Client;
using Bft.Protocol.Receipts;

namespace Bft.Messaging;

/// <summary>A message that is certified in the recipient's inbox.</summary>
/// <param name="Published">The message. Its receipt proves that it was sent.</param>
/// <param name="Acceptance">
/// With <see cref="SendOptions.WaitForAck"/>, the receipt of the recipient's confirmation, which proves offline that the
/// recipient accepted the message. Otherwise null. It is also null if the recipient put other answers into the same
/// chunk, which the receipt would reveal.
/// </param>
public sealed record SendResult(PublishedMessage Published, Receipt? Acceptance);
