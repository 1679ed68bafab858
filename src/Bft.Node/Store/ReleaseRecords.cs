using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>The head of a <see cref="WitnessRecordKind.Release"/>.</summary>
internal static class ReleaseRecords
{
    public static byte[] HeadOf(ReleaseRecord record)
    {
        Span<byte> owner = stackalloc byte[Digest.Length];
        record.Owner.GetValueOrDefault().CopyTo(owner);
        return [.. record.Release.Encode(), (byte)(record.Owner is null ? 0 : 1), .. owner, .. WitnessRecords.Header(record.Header)];
    }

    /// <summary>Returns null if the head is malformed.</summary>
    public static ReleaseRecord? Read(ClusterId cluster, ReadOnlySpan<byte> head)
    {
        StatementReader reader = new(head);
        (Release? release, byte granted, Digest owner) = (Release.Parse(reader.Bytes(Release.Length)), reader.U8(), reader.Digest());
        return release is not null && !reader.IsFailed && (granted == 1 || (granted == 0 && owner == default))
            && WitnessRecords.TryHeader(cluster, reader.Rest(), out StreamHeader header)
            && (header.Id, header.Incarnation) == (release.Tip.Stream, release.Incarnation)
            ? new ReleaseRecord(header, release, granted == 1 ? owner : null)
            : null;
    }
}
