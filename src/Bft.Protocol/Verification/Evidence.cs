using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>The kind of fault that evidence proves. The numeric value is the first byte of the encoding.</summary>
public enum EvidenceKind : byte
{
    /// <summary>A publisher signed two batches for one slot (P2, W3).</summary>
    PublisherEquivocation = 1,

    /// <summary>A witness acknowledged two different batches for one slot (C2).</summary>
    WitnessEquivocation = 2,
}

/// <summary>An encoded batch statement and its publisher's signature, not yet verified.</summary>
public sealed record SignedStatement(ReadOnlyMemory<byte> Bytes, Signature Signature)
{
    internal static SignedStatement From(VerifiedStatement statement)
    {
        ArgumentNullException.ThrowIfNull(statement);
        return new SignedStatement(statement.Statement.Bytes, statement.Signature);
    }
}

/// <summary>A witness's acknowledgement, with the statements that link its batch to the disputed slot.</summary>
/// <param name="Ack">The acknowledgement: one leaf under a signed Merkle root.</param>
/// <param name="Chain">
/// Encoded statements, starting with the acknowledged batch and going backwards. The last one names the batch in the
/// disputed slot as its predecessor. The chain is empty if the acknowledged slot is the disputed one. Hashes link the
/// statements, so they need no signatures.
/// </param>
internal sealed record AckWithChain(AckBundle Ack, IReadOnlyList<ReadOnlyMemory<byte>> Chain);

/// <summary>
/// Two conflicting signatures that prove a publisher or witness faulty. It is unverified until an
/// <see cref="EvidenceVerifier"/> has checked it.
/// </summary>
public abstract record Evidence(EvidenceKind Kind)
{
    /// <summary>The maximum size of encoded evidence, in bytes.</summary>
    public const int LengthMax = 4 * 1024 * 1024;

    /// <summary>Encodes the evidence in the format that <see cref="TryParse"/> and <c>bft verify</c> read.</summary>
    public abstract byte[] Encode();

    /// <summary>Parses encoded evidence without verifying it. Returns false if the data is malformed.</summary>
    public static bool TryParse(ClusterId cluster, ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out Evidence? evidence)
    {
        evidence = null;
        if (bytes.Length is 0 or > LengthMax)
        {
            return false;
        }

        StatementReader reader = new(bytes);
        ReadOnlySpan<byte> changes = bytes[0] == WitnessEquivocation.WithChanges ? WitnessEquivocation.ReadChanges(ref reader) : [];
        evidence = (EvidenceKind)reader.U8() switch
        {
            EvidenceKind.PublisherEquivocation when changes.IsEmpty => PublisherEquivocation.Read(ref reader),
            EvidenceKind.WitnessEquivocation => WitnessEquivocation.Read(cluster, changes, ref reader),
            _ => null,
        };
        evidence = reader.IsComplete ? evidence : null;
        return evidence is not null;
    }
}

/// <summary>Evidence that a publisher signed two different batches for one slot.</summary>
internal sealed record PublisherEquivocation(SignedStatement First, SignedStatement Second) : Evidence(EvidenceKind.PublisherEquivocation)
{
    public override byte[] Encode()
    {
        byte[] bytes = new byte[1 + 2 + First.Bytes.Length + Signature.Length + 2 + Second.Bytes.Length + Signature.Length];
        StatementWriter writer = new(bytes);
        writer.U8((byte)Kind);
        Write(ref writer, First);
        Write(ref writer, Second);
        return bytes;
    }

    internal static PublisherEquivocation Read(ref StatementReader reader) => new(ReadOne(ref reader), ReadOne(ref reader));

    private static void Write(ref StatementWriter writer, SignedStatement statement)
    {
        writer.U16(statement.Bytes.Length);
        writer.Bytes(statement.Bytes.Span);
        writer.Signature(statement.Signature);
    }

    private static SignedStatement ReadOne(ref StatementReader reader)
    {
        byte[] bytes = reader.Statement().ToArray();
        return new SignedStatement(bytes, reader.Signature());
    }
}

/// <summary>Evidence that a witness acknowledged two different batches for one slot.</summary>
internal sealed record WitnessEquivocation(AckWithChain First, AckWithChain Second) : Evidence(EvidenceKind.WitnessEquivocation)
{
    /// <summary>The first byte of evidence that begins with <see cref="Changes"/>.</summary>
    internal const byte WithChanges = 3;

    /// <summary>Longest chain: the widest window.</summary>
    private const int ChainMax = 4096;

    /// <summary>The changes of committee up to the epoch of the acks. It is empty in epoch 0.</summary>
    public ReadOnlyMemory<byte> Changes { get; init; }

    public override byte[] Encode()
    {
        byte[] first = First.Ack.Encode();
        byte[] second = Second.Ack.Encode();
        int changesLength = Changes.IsEmpty ? 0 : 1 + 4 + Changes.Length;
        byte[] bytes = new byte[changesLength + 1 + 4 + first.Length + ChainLength(First) + 4 + second.Length + ChainLength(Second)];
        StatementWriter writer = new(bytes);
        if (!Changes.IsEmpty)
        {
            writer.U8(WithChanges);
            writer.U32((uint)Changes.Length);
            writer.Bytes(Changes.Span);
        }

        writer.U8((byte)Kind);
        Write(ref writer, first, First);
        Write(ref writer, second, Second);
        return bytes;
    }

    /// <summary>Returns the evidence of two acks, or null if the witness signed them with different keys.</summary>
    internal static WitnessEquivocation? Of(Committee committee, AckWithChain first, AckWithChain second)
    {
        (AckRootStatement one, AckRootStatement other) = (first.Ack.Root, second.Ack.Root);
        return committee.At(one.Epoch) is { } ofOne && committee.At(other.Epoch) is { } ofOther && ofOne.KeyOf(one.Witness) == ofOther.KeyOf(other.Witness)
            ? new WitnessEquivocation(first, second) { Changes = (one.Epoch.Value > other.Epoch.Value ? ofOne : ofOther).Chain }
            : null;
    }

    internal static ReadOnlySpan<byte> ReadChanges(scoped ref StatementReader reader)
    {
        reader.U8();
        ReadOnlySpan<byte> changes = reader.Bytes(reader.Count(Committee.ChainLengthMax));
        reader.Require(!changes.IsEmpty);
        return changes;
    }

    internal static WitnessEquivocation? Read(ClusterId cluster, scoped ReadOnlySpan<byte> changes, ref StatementReader reader)
    {
        AckWithChain? first = ReadOne(cluster, ref reader);
        AckWithChain? second = ReadOne(cluster, ref reader);
        return first is null || second is null ? null : new WitnessEquivocation(first, second) { Changes = changes.IsEmpty ? default(ReadOnlyMemory<byte>) : changes.ToArray() };
    }

    private static int ChainLength(AckWithChain side) => 2 + side.Chain.Sum(statement => 2 + statement.Length);

    private static void Write(ref StatementWriter writer, byte[] ack, AckWithChain side)
    {
        writer.U32((uint)ack.Length);
        writer.Bytes(ack);
        writer.U16(side.Chain.Count);
        foreach (ReadOnlyMemory<byte> statement in side.Chain)
        {
            writer.U16(statement.Length);
            writer.Bytes(statement.Span);
        }
    }

    private static AckWithChain? ReadOne(ClusterId cluster, ref StatementReader reader)
    {
        ReadOnlySpan<byte> ackBytes = reader.Bytes(reader.Count(LengthMax));
        bool parsed = AckBundle.TryParse(cluster, ackBytes, out AckBundle? ack);
        int count = reader.U16();
        reader.Require(parsed && count <= ChainMax);
        List<ReadOnlyMemory<byte>> chain = [];
        for (int i = 0; i < count && !reader.IsFailed; i++)
        {
            chain.Add(reader.Statement().ToArray());
        }

        return parsed ? new AckWithChain(ack!, chain) : null;
    }
}
