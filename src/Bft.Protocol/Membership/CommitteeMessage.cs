using System.Diagnostics.CodeAnalysis;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>A message about a change of committee. docs/design/wire.md describes the layouts.</summary>
public abstract record CommitteeMessage
{
    private protected const int BatchLength = (2 * Digest.Length) + 8;

    private protected enum Type : byte
    {
        Votes = 1,
        InventoryRequest = 2,
        InventoryPage = 3,
        BatchQuestion = 4,
        BatchAnswer = 5,
        Statements = 16,
        ReportRequest = 6,
        ApprovalRequest = 7,
        Report = 8,
        CancelRequest = 9,
        ReadinessAnswer = 10,
    }

    /// <summary>Parses a message without verifying it. Returns false if it is malformed.</summary>
    public static bool TryParse(ClusterId cluster, ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out CommitteeMessage? message)
    {
        StatementReader reader = new(bytes);
        message = (Type)reader.U8() switch
        {
            Type.Votes => new VotesMessage(ReadVotes(ref reader, VotesMessage.CountMax)),
            Type.InventoryRequest => new InventoryRequest(InventoryCursor.Read(ref reader)),
            Type.InventoryPage => InventoryPage.Read(cluster, ref reader),
            Type.Statements => StatementsAnswer.Read(cluster, ref reader),
            Type.BatchQuestion => new BatchQuestion(ReadBatches(ref reader, BatchQuestion.CountMax)),
            Type.BatchAnswer => new BatchAnswer(ReadBatches(ref reader, BatchQuestion.CountMax)),
            Type.ReportRequest => new ReportRequest(ReadVotes(ref reader, 1) is [var proposal] ? proposal : null),
            Type.ApprovalRequest => ReadVotes(ref reader, 1) is [var proposal] ? new ApprovalRequest(proposal) : null,
            Type.Report => CommitteeReport.Read(ref reader),
            Type.CancelRequest => ReadVotes(ref reader, 1) is [var proposal] ? new CancelRequest(proposal) : null,
            Type.ReadinessAnswer => ReadinessAnswer.Read(ref reader),
            _ => null,
        };
        message = reader.IsComplete ? message : null;
        return message is not null;
    }

    /// <summary>Parses a message with its extension. Votes and reports count even if their extension is malformed.</summary>
    public static bool TryParse(ClusterId cluster, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> extension, [NotNullWhen(true)] out CommitteeMessage? message)
    {
        if (!TryParse(cluster, bytes, out message) || extension.IsEmpty)
        {
            return message is not null;
        }

        StatementReader reader = new(extension);
        CommitteeMessage? extended = message switch
        {
            VotesMessage votes => votes with { Voter = VoterState.Read(ref reader) },
            CommitteeReport report => report with { Voter = VoterState.Read(ref reader) },
            ApprovalRequest request => request with { Terms = ApprovalTerms.Read(ref reader) },
            BatchQuestion { Batches: [] } => ReadinessQuestion.Read(ref reader),
            InventoryPage page => page with { Prerequisites = Prerequisites.Read(ref reader) },
            _ => message,
        };
        message = reader.IsComplete ? extended : message is ApprovalRequest or InventoryPage ? null : message;
        return message is not null;
    }

    /// <summary>Tells whether an encoded message asks a peer for its inventory, or about batches.</summary>
    public static bool IsRequest(ReadOnlySpan<byte> bytes) => bytes is [(byte)Type.InventoryRequest or (byte)Type.BatchQuestion, ..];

    public abstract byte[] Encode();

    /// <summary>Returns the part that travels beside <see cref="Encode"/>. It may be empty.</summary>
    public virtual byte[] EncodeExtension() => [];

    private protected static byte[] BytesOf(long number)
    {
        byte[] bytes = new byte[8];
        new StatementWriter(bytes).U64(unchecked((ulong)number));
        return bytes;
    }

    private protected static byte[] BytesOf(IEnumerable<Votes> votes) => [.. votes.SelectMany(each => each.Encode())];

    private protected static byte[] BytesOf(IReadOnlyList<BatchRef> batches)
    {
        byte[] bytes = new byte[2 + (batches.Count * BatchLength)];
        StatementWriter writer = new(bytes);
        writer.U16(batches.Count);
        foreach (BatchRef batch in batches)
        {
            writer.BatchRef(batch);
        }

        return bytes;
    }

    /// <summary>Votes stand last in a message, and fill the rest of it.</summary>
    private protected static IReadOnlyList<Votes> ReadVotes(ref StatementReader reader, int countMax)
    {
        reader.Require(Votes.TryParseAll(reader.Rest(), out IReadOnlyList<Votes>? votes) && votes.Count <= countMax);
        return votes ?? [];
    }

    private protected static List<BatchRef> ReadBatches(ref StatementReader reader, int countMax)
    {
        List<BatchRef> batches = [];
        for (int left = reader.Count16(countMax); left > 0 && !reader.IsFailed; left--)
        {
            batches.Add(reader.BatchRef());
        }

        return batches;
    }
}

/// <summary>E2, E3: the votes that a member holds.</summary>
internal sealed record VotesMessage(IReadOnlyList<Votes> Votes) : CommitteeMessage
{
    /// <summary>Each member has one approval and one confirmation, and one quorum of approvals is kept beside them.</summary>
    internal const int CountMax = (2 * CommitteeSize.Max) + 1;

    /// <summary>The sender's own part in the vote.</summary>
    public VoterState? Voter { get; init; }

    public override byte[] Encode() => [(byte)Type.Votes, .. BytesOf(Votes)];

    public override byte[] EncodeExtension() => Voter?.Encode() ?? [];
}

/// <summary>E8: asks a witness which of these batches it stores as certified.</summary>
internal sealed record BatchQuestion(IReadOnlyList<BatchRef> Batches) : CommitteeMessage
{
    /// <summary>The most batches in one question.</summary>
    public const int CountMax = 256;

    public override byte[] Encode() => [(byte)Type.BatchQuestion, .. BytesOf(Batches)];
}

/// <summary>E8: the batches of a question that the witness stores as certified.</summary>
internal sealed record BatchAnswer(IReadOnlyList<BatchRef> Batches) : CommitteeMessage
{
    public override byte[] Encode() => [(byte)Type.BatchAnswer, .. BytesOf(Batches)];
}

/// <summary>Asks a witness for a <see cref="CommitteeReport"/>.</summary>
/// <param name="Proposal">If it names a key that the witness has, the report proves that (E4).</param>
internal sealed record ReportRequest(Votes? Proposal = null) : CommitteeMessage
{
    public override byte[] Encode() => [(byte)Type.ReportRequest, .. Proposal?.Encode() ?? []];
}

/// <summary>E2: an operator tells its own witness to approve a proposal. The answer is a <see cref="CommitteeReport"/>.</summary>
internal sealed record ApprovalRequest(Votes Proposal) : CommitteeMessage
{
    /// <summary>Without terms, the approval lasts one day and is not urgent.</summary>
    public ApprovalTerms? Terms { get; init; }

    public override byte[] Encode() => [(byte)Type.ApprovalRequest, .. Proposal.Encode()];

    public override byte[] EncodeExtension()
    {
        byte[] bytes = new byte[Terms is null ? 0 : ApprovalTerms.Length];
        StatementWriter writer = new(bytes);
        Terms?.Write(ref writer);
        return bytes;
    }
}

/// <summary>E2: an operator tells its own witness to end a proposal's attempt. The answer is a <see cref="CommitteeReport"/>.</summary>
internal sealed record CancelRequest(Votes Proposal) : CommitteeMessage
{
    public override byte[] Encode() => [(byte)Type.CancelRequest, .. Proposal.Encode()];
}

/// <summary>What one witness says about its part in a change of committee.</summary>
/// <param name="Epoch">The newest epoch that it knows.</param>
/// <param name="TakenOver">The newest epoch for which it has taken over (E6).</param>
/// <param name="Released">The leaving witnesses whose stored batches it all stores too (E11).</param>
/// <param name="Inventories">The witnesses whose inventories it has read to the end.</param>
/// <param name="PendingStreams">The most streams in which it still lacks what one inventory names.</param>
/// <param name="Votes">The votes on the next change that it holds, and any proof of possession.</param>
public sealed record CommitteeReport(
    Epoch Epoch, Epoch TakenOver, WitnessSet Released, WitnessSet Inventories, int PendingStreams, IReadOnlyList<Votes> Votes) : CommitteeMessage
{
    private const int RefusalBytesMax = 1024;

    /// <summary>The sum of the stored tips over all streams, which shows how far a follower has come.</summary>
    public long StoredBatches { get; init; }

    /// <summary>Why the witness refused to approve or to cancel, or an empty text.</summary>
    public string Refusal { get; init; } = "";

    /// <summary>The witness's own part in the vote.</summary>
    internal VoterState? Voter { get; init; }

    public override byte[] EncodeExtension() => Voter?.Encode() ?? [];

    public override byte[] Encode()
    {
        byte[] refusal = Encoding.UTF8.GetBytes(Refusal);
        byte[] head = new byte[1 + 4 + 4 + 8 + 8 + 4 + 8 + 2];
        StatementWriter writer = new(head);
        writer.U8((int)Type.Report);
        writer.U32(Epoch.Value);
        writer.U32(TakenOver.Value);
        writer.U64(Released.Bits);
        writer.U64(Inventories.Bits);
        writer.U32((uint)PendingStreams);
        writer.U64((ulong)StoredBatches);
        writer.U16(Math.Min(refusal.Length, RefusalBytesMax));
        return [.. head, .. refusal.Take(RefusalBytesMax), .. BytesOf(Votes)];
    }

    internal static CommitteeReport Read(ref StatementReader reader)
    {
        (Epoch epoch, Epoch takenOver, WitnessSet released, WitnessSet read) = (new(reader.U32()), new(reader.U32()), new(reader.U64()), new(reader.U64()));
        (int pending, ulong stored) = (reader.Count(int.MaxValue), reader.U64());
        string refusal = Encoding.UTF8.GetString(reader.Bytes(reader.Count16(RefusalBytesMax)));
        return new CommitteeReport(epoch, takenOver, released, read, pending, ReadVotes(ref reader, VotesMessage.CountMax + 1))
        {
            StoredBatches = long.CreateSaturating(stored),
            Refusal = refusal,
        };
    }
}
