using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receipts;

/// <summary>A message that a receipt proves.</summary>
/// <param name="Position">The message's position in its batch, starting at 0.</param>
/// <param name="Content">The message, or the decoding error that every subscriber gets for it.</param>
public readonly record struct ProvenMessage(int Position, DecodedMessage Content);

/// <summary>
/// A valid receipt: a quorum of witnesses certified these messages at these positions. Only
/// <see cref="ReceiptVerifier"/> creates one.
/// </summary>
/// <remarks>It does not prove that any subscriber read the messages.</remarks>
public sealed class VerifiedReceipt
{
    internal VerifiedReceipt(VerifiedStatement statement, VerifiedCertificate certificate, IReadOnlyList<ProvenMessage> messages)
    {
        Statement = statement;
        Certificate = certificate;
        Messages = messages;
    }

    /// <summary>
    /// The batch's statement. <see cref="VerifiedStatement.IsSigned"/> says whether the receipt also carries a valid
    /// publisher signature.
    /// </summary>
    internal VerifiedStatement Statement { get; }

    /// <summary>The certificate that covers the batch.</summary>
    public VerifiedCertificate Certificate { get; }

    /// <summary>The stream's publisher and topic.</summary>
    public StreamHeader Header => Statement.Statement.Header;

    /// <summary>The batch's number within its stream.</summary>
    public Sequence Sequence => Statement.Sequence;

    /// <summary>The time by which the messages existed, in milliseconds since 1970, or null if the receipt has no timestamp.</summary>
    public long? ExistedByMs { get; internal init; }

    /// <summary>The epoch whose witnesses have signed that time.</summary>
    public Epoch? TimestampEpoch { get; internal init; }

    /// <summary>The order that gives the batch a position, or null if the receipt has none. Check that it is the one you expect.</summary>
    public VerifiedOrder? Order { get; internal init; }

    /// <summary>The position of the batch's first message in that order.</summary>
    public OrderPosition? OrderPosition { get; internal init; }

    /// <summary>The proven messages, in position order. There is at least one.</summary>
    public IReadOnlyList<ProvenMessage> Messages { get; }

    /// <summary>The other messages of their chunks, which whoever has the receipt can read too. They are certified as well.</summary>
    public IReadOnlyList<ProvenMessage> Neighbours { get; internal init; } = [];

    /// <summary>The subjects of the batch's remaining messages, which the receipt names without holding those.</summary>
    public IEnumerable<string> OtherSubjects => Selection!.Table.Entries.Select(chunk => chunk.Subject)
        .Except([.. Selection.Chunks.Select(chunk => Selection.Table.Entries[chunk.Index - 1].Subject), ""], StringComparer.Ordinal);

    internal CertifiedRange? Range { get; init; }

    /// <summary>The receipt's chunks, which are proven to belong to the batch, but match no filter.</summary>
    internal BodySelection? Selection { get; init; }
}
