namespace Bft.Protocol.Verification;

/// <summary>What a signature covers begins with one of these: 15 ASCII bytes, zero-padded, and a version. A signature for one kind is none for another.</summary>
internal static class StatementTag
{
    /// <summary>Length in bytes, the version byte included.</summary>
    public const int Length = 16;

    /// <summary>The version that every public tag ends with.</summary>
    public const byte Version = 1;

    public static ReadOnlySpan<byte> Genesis => "bft.genesis\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> Stream => "bft.stream\0\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> Batch => "bft.batch\0\0\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> Ack => "bft.ack\0\0\0\0\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> AckRoot => "bft.ackroot\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> Hello => "bft.hello\0\0\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> Change => "bft.change\0\0\0\0\0\u0001"u8;

    public static ReadOnlySpan<byte> Vote => "bft.vote\0\0\0\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Restore => "bft.restore\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Release => "bft.release\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Directory => "bft.directory\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Purge => "bft.purge\0\0\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Head => "bft.head\0\0\0\0\0\0\0\u0002"u8;

    internal static ReadOnlySpan<byte> HeadVersion1 => "bft.head\0\0\0\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Order => "bft.order\0\0\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> OrderVote => "bft.ordervote\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> OrderRecord => "bft.orderrecord\u0001"u8;

    internal static ReadOnlySpan<byte> Group => "bft.group\0\0\0\0\0\0\u0001"u8;

    internal static ReadOnlySpan<byte> Name => "bft.name\0\0\0\0\0\0\0\u0001"u8;
}
