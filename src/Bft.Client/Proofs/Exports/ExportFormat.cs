namespace Bft.Client;

/// <summary>The constants of an export file. docs/design/wire.md describes the format.</summary>
internal static class ExportFormat
{
    public const byte Version = 2;

    /// <summary>It has no signatures of publishers. Feeds have no table of contents, so they keep this version.</summary>
    public const byte FirstVersion = 1;

    /// <summary>A certificate and the statements that it covers.</summary>
    public const byte Range = 1;

    /// <summary>The body of a batch whose statement came before.</summary>
    public const byte Batch = 2;

    /// <summary>The first and the last batch that the export has of one stream, and perhaps the signature of the last.</summary>
    public const byte Span = 3;

    /// <summary>The last record.</summary>
    public const byte End = 4;

    /// <summary>The chain of committees, before the first certificate that needs it.</summary>
    public const byte Chain = 5;

    /// <summary>A link's target that the export's start left out, although it has an earlier stream of that publisher.</summary>
    public const byte Omitted = 6;

    /// <summary>Changes of the list of streams that the next head stands for.</summary>
    public const byte Entries = 7;

    public const byte Head = 8;

    /// <summary>Ends a round of heads, and says whether the batches before it are complete by that round.</summary>
    public const byte Round = 9;

    /// <summary>The cut that gives the following batches their positions in the topic's order, with its proof.</summary>
    public const byte Order = 10;

    /// <summary>Each head costs the hashes of its whole list, so a small file must not have many.</summary>
    public const int RoundsMax = 8;

    /// <summary>The kind and the length that start each record.</summary>
    public const int RecordHeadLength = 1 + 4;

    /// <summary>A stream id and two 64-bit numbers start both a batch and a span.</summary>
    public const int SlotFieldsLength = Crypto.Digest.Length + 8 + 8;

    public static ReadOnlySpan<byte> Magic => "BFTEXPRT"u8;
}
