using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Where the first message of a question stands in relation to the second.</summary>
public enum PrecedenceKind
{
    /// <summary>The files do not show it.</summary>
    NotProven,

    /// <summary>It came before the second.</summary>
    Before,

    /// <summary>It came after the second.</summary>
    After,
}

/// <summary>The answer of <see cref="ProofVerifier.WhichCameFirst(IReadOnlyList{Stream}, string, string)"/>.</summary>
public sealed class Precedence
{
    internal Precedence(PrecedenceKind kind, string summary)
    {
        Kind = kind;
        Summary = summary;
    }

    /// <summary>The answer itself.</summary>
    public PrecedenceKind Kind { get; }

    /// <summary>One line for an auditor: which message came first and on whose word, or why that is not proven.</summary>
    public string Summary { get; }

    /// <summary>Why nothing is proven, such as "no-position", or null. docs/design/wire.md lists the codes.</summary>
    public string? Reason { get; private init; }

    /// <summary>Both messages, in the order of the question. It is empty unless both were found.</summary>
    public IReadOnlyList<ComparedMessage> Messages { get; internal set; } = [];

    /// <summary>The verdict on each file, up to the first invalid one.</summary>
    public IReadOnlyList<ProofVerdict> Verdicts { get; internal set; } = [];

    /// <inheritdoc/>
    public override string ToString() => Summary;

    internal static Precedence NotProven(string reason, string why) =>
        new(PrecedenceKind.NotProven, $"Not proven. {why}") { Reason = reason };
}

/// <summary>One of the two messages of a <see cref="Precedence"/>.</summary>
public sealed class ComparedMessage
{
    internal ComparedMessage(ProvenBatch batch, int index)
    {
        Batch = batch;
        Position = new MessagePosition(batch.Statement.Header.Id, batch.Statement.Sequence, index);
    }

    /// <summary>The index of the file that has it.</summary>
    public int File => Batch.File;

    /// <summary>Its stream, with the topic and the publisher.</summary>
    public StreamHeader Header => Batch.Statement.Header;

    /// <summary>Its place in that stream.</summary>
    public MessagePosition Position { get; }

    /// <summary>The order in which the file gives it a position, or null.</summary>
    public VerifiedOrder? Order => Batch.Order;

    /// <summary>That position.</summary>
    public OrderPosition? OrderPosition => Batch.Position is { } batch ? new OrderPosition(batch, Position.Index) : null;

    internal ProvenBatch Batch { get; }

    internal Digest Digest => Batch.Statement.Digest;

    internal Slot Slot => Batch.Statement.Reference.Slot;

    internal bool IsSameAs(ComparedMessage other) => Position == other.Position && Digest == other.Digest;
}

/// <summary>A batch of an export or of a receipt, with its position in an order if the file proves one.</summary>
internal sealed record ProvenBatch(int File, BatchStatement Statement, VerifiedOrder? Order, long? Position);
