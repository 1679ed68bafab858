using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>H1: a witness's statement of what it stores of a topic at one moment. docs/design/wire.md has the layout.</summary>
internal sealed record SignedHead(ClusterId Cluster, Epoch Epoch, WitnessIndex Witness, long TimeMs, Digest Nonce)
{
    public const int StreamsMax = 256 * 1024;

    private const int FixedLength = 155;
    private const ulong SecondsMax = 36_500UL * 24 * 60 * 60;

    /// <summary>The last millisecond of the year 9999.</summary>
    private const ulong TimeMax = 253_402_300_799_999;

    public static Digest NoOrder => default;

    public static Digest SeveralOrders { get; } = new([.. Enumerable.Repeat(byte.MaxValue, Digest.Length)]);

    public ulong PurgedUpTo { get; init; }

    public ulong PromisedCounter { get; init; }

    /// <inheritdoc cref="AppendOnlyPromise.Seconds"/>
    public ulong PromisedSeconds { get; init; }

    public int Streams { get; init; }

    public Digest Root { get; init; }

    /// <summary>O12: the id of the topic's only order, <see cref="NoOrder"/> or <see cref="SeveralOrders"/>. Version 1 has null.</summary>
    public Digest? Order { get; init; }

    /// <summary>H2: each body below a floor is at least this old. It is 0 if the witness does not say, as in version 1.</summary>
    public uint DeletedSeconds { get; init; }

    public required Topic Topic { get; init; }

    public Signature Signature { get; init; }

    public static SignedHead Read(ref StatementReader reader)
    {
        ReadOnlySpan<byte> tag = reader.Bytes(StatementTag.Length);
        bool hasOrder = tag.SequenceEqual(StatementTag.Head);
        reader.Require(hasOrder || tag.SequenceEqual(StatementTag.HeadVersion1));
        SignedHead head = new(new ClusterId(reader.Digest()), new Epoch(reader.U32()), reader.Witness(), (long)reader.Sequence().Value, reader.Digest())
        {
            PurgedUpTo = reader.Sequence().Value,
            PromisedCounter = reader.Sequence().Value,
            PromisedSeconds = reader.U64(),
            Streams = reader.Count(StreamsMax),
            Root = reader.Digest(),
            Order = hasOrder ? reader.Digest() : null,
            DeletedSeconds = hasOrder ? reader.U32() : 0,
            Topic = reader.Topic(),
            Signature = reader.Signature(),
        };
        reader.Require((ulong)head.TimeMs <= TimeMax && head.PromisedSeconds is <= SecondsMax or ulong.MaxValue);
        return head;
    }

    public static SignedHead? Parse(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        SignedHead head = Read(ref reader);
        return reader.IsComplete ? head : null;
    }

    /// <summary>Returns this head, signed for a list in the order of its stream ids.</summary>
    public SignedHead Sign(HeadEntry[] entries, ISigner witness)
    {
        SignedHead head = this with { Streams = entries.Length, Root = Merkle.Root(HeadEntry.LeavesOf(entries)) };
        return head with { Signature = witness.Sign(head.Encode().AsSpan(..^Signature.Length)) };
    }

    /// <summary>Tells whether a member of one of a chain's committees has signed it.</summary>
    public bool IsSigned(Committee chain, ISignatureScheme scheme) =>
        Cluster == chain.Cluster && chain.At(Epoch) is { } committee && committee.Set.Contains(Witness)
        && scheme.Verify(committee.KeyOf(Witness), Encode().AsSpan(..^Signature.Length), Signature);

    /// <summary>Tells whether it stands for this list. A faulty witness may sign one that no file can hold.</summary>
    public bool Lists(HeadEntry[] entries) =>
        entries.Length == Streams && !Array.Exists(entries, entry => entry.End.IsFirst)
        && entries.Zip(entries.Skip(1)).All(pair => pair.First.Id < pair.Second.Id)
        && Merkle.Root(HeadEntry.LeavesOf(entries)) == Root;

    public byte[] Encode()
    {
        byte[] bytes = new byte[FixedLength + (Order is null ? 0 : Digest.Length + 4) + Topic.Length + Signature.Length];
        StatementWriter writer = new(bytes);
        writer.Tag(Order is null ? StatementTag.HeadVersion1 : StatementTag.Head);
        writer.Digest(Cluster.Digest);
        writer.U32(Epoch.Value);
        writer.U8(Witness.Value);
        writer.U64((ulong)TimeMs);
        writer.Digest(Nonce);
        writer.U64(PurgedUpTo);
        writer.U64(PromisedCounter);
        writer.U64(PromisedSeconds);
        writer.U32((uint)Streams);
        writer.Digest(Root);
        if (Order is { } order)
        {
            writer.Digest(order);
            writer.U32(DeletedSeconds);
        }

        writer.Topic(Topic);
        writer.Signature(Signature);
        return bytes;
    }
}
