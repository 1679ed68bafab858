using System.Buffers.Binary;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receipts;

/// <summary>M3: reads from a parked copy (U4) whose content it holds. docs/design/wire.md describes the parts of a copy.</summary>
internal static class CopySources
{
    public const string Prefix = "$bft/parked/";

    private const int NumberAt = 25;
    private const int PieceAt = 37;

    public static bool AppliesTo(Topic topic) => topic.Name.StartsWith(Prefix, StringComparison.Ordinal);

    public static bool IsFirstPart(ReadOnlySpan<byte> part) =>
        part.Length > PieceAt && BinaryPrimitives.ReadInt32LittleEndian(part[NumberAt..]) == 0;

    /// <summary>Returns the stream of the original, or null if the first part does not show it.</summary>
    public static StreamHeader? StreamOf(ClusterId cluster, ReadOnlyMemory<byte> firstPart) =>
        BatchStatement.TryParse(cluster, Receipt.StatementIn(firstPart[PieceAt..]).Span, out BatchStatement? statement, out _)
            ? statement.Header
            : null;
}
