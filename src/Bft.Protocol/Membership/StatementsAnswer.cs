using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>E8: consecutive statements of one stream, which link a stored batch to a later one. Nothing in them is verified.</summary>
/// <remarks>It answers a <see cref="BatchQuestion"/> of one batch without a digest.</remarks>
internal sealed record StatementsAnswer(IReadOnlyList<BatchStatement> Statements) : CommitteeMessage
{
    /// <summary>An answer ends below a multiple of this number of slots, so different answers end in the same places.</summary>
    public const int CountMax = 256;

    /// <summary>Returns the question for the statements from a slot on.</summary>
    public static BatchQuestion QuestionFor(Slot first) => new([new BatchRef(first.Stream, first.Sequence, default)]);

    /// <summary>Returns the first slot whose statement a question asks for, or null if it is a question about batches.</summary>
    public static Slot? AskedBy(BatchQuestion question) => question.Batches is [var only] && only.Digest == default ? only.Slot : null;

    public override byte[] Encode()
    {
        byte[] bytes = new byte[1 + 2 + Statements.Sum(statement => 2 + statement.Bytes.Length)];
        StatementWriter writer = new(bytes);
        writer.U8((int)Type.Statements);
        writer.U16(Statements.Count);
        foreach (BatchStatement statement in Statements)
        {
            writer.U16(statement.Bytes.Length);
            writer.Bytes(statement.Bytes.Span);
        }

        return bytes;
    }

    public static StatementsAnswer Read(ClusterId cluster, ref StatementReader reader)
    {
        List<BatchStatement> statements = [];
        for (int left = reader.Count16(CountMax); left > 0 && !reader.IsFailed; left--)
        {
            ReadOnlySpan<byte> bytes = reader.Bytes(reader.Count16(FormatLimits.BatchStatementBytesMax));
            reader.Require(BatchStatement.TryParse(cluster, bytes, out BatchStatement? statement, out _));
            if (statement is not null)
            {
                statements.Add(statement);
            }
        }

        return new StatementsAnswer(statements);
    }
}
