using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>A batch statement that has a valid publisher signature or is covered by a valid certificate.</summary>
internal sealed class VerifiedStatement
{
    internal VerifiedStatement(BatchStatement statement, Signature signature, bool isSigned)
    {
        Statement = statement;
        Signature = signature;
        IsSigned = isSigned;
    }

    public BatchStatement Statement { get; }

    public Signature Signature { get; }

    /// <summary>
    /// Whether <see cref="Signature"/> itself was verified. If false, a certificate vouches for the statement instead
    /// (S1), and <see cref="Signature"/> may be invalid, so it proves nothing to a third party.
    /// </summary>
    public bool IsSigned { get; }

    public BatchRef Reference => Statement.Reference;

    public Sequence Sequence => Statement.Sequence;

    public Digest Digest => Statement.Digest;
}

/// <summary>A verified statement with the body that it names. Only <see cref="BatchVerifier"/> makes one.</summary>
/// <remarks>
/// The body's memory belongs to whoever holds the batch, and moves with it. The witness core never reads it, so a host may give it
/// back (<see cref="BodyOwner"/>) once the batch is durable, or at once when it was neither recorded nor held (W4).
/// </remarks>
internal sealed class VerifiedBatch
{
    internal VerifiedBatch(VerifiedStatement statement, ReadOnlyMemory<byte> body, IDisposable? bodyOwner)
    {
        Statement = statement;
        Body = body;
        BodyOwner = bodyOwner;
    }

    public VerifiedStatement Statement { get; }

    public ReadOnlyMemory<byte> Body { get; }

    public IDisposable? BodyOwner { get; }

    /// <summary>Null for a whole batch. Otherwise <see cref="Body"/> holds only these chunks, for a filtered reader (R8).</summary>
    public BodySelection? Selection { get; internal init; }

    /// <summary>M3: the batch only takes its slot. It has no body, because its receiver may not read that.</summary>
    internal bool IsWithheld { get; init; }

    public BatchRef Reference => Statement.Reference;

    public Sequence Sequence => Statement.Sequence;

    public Digest Digest => Statement.Digest;
}
