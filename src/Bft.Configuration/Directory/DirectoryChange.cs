using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>
/// D1: the records that an admin publishes as one message. The message has a signature of its own, so that nothing else
/// which the key has published can pass for a change.
/// </summary>
/// <param name="Organisation">The admin's organisation.</param>
/// <param name="TimeMs">The admin's clock, in milliseconds since 1970. It decides nothing.</param>
/// <param name="Records">The records.</param>
internal sealed record DirectoryChange(string Organisation, long TimeMs, IReadOnlyList<DirectoryRecord> Records)
{
    public const int RecordsMax = 128;
    public const int RecordBytesMax = 32 * 1024;
    public const int BodyBytesMax = RecordBytesMax + 1024;

    /// <summary>The last millisecond of the year 9999.</summary>
    private const ulong TimeMax = 253_402_300_799_999;

    /// <summary>A change without purges has none.</summary>
    public PurgeConsent? Consent { get; init; }

    public IEnumerable<DirectoryRecord> Purges => Records.Where(record => record.Entry is TopicPurge);

    /// <summary>
    /// Reads the change that a batch holds, without verifying it. Returns null if the batch is anything else.
    /// </summary>
    public static DirectoryChange? Read(
        BatchStatement statement, ReadOnlyMemory<byte> body, ClusterLimits limits, out ReadOnlyMemory<byte> message)
    {
        message = statement.Body is { MessageCount: 1, Length: <= BodyBytesMax, Encoding: BodyEncoding.Identity }
            && DecodedBody.Read(statement.Body, body, limits) is [{ Error: DecodeError.None } only]
                ? only.Message.Payload
                : default;
        return Parse(statement.Header.Cluster, message.Span);
    }

    public static DirectoryChange? Parse(ClusterId cluster, ReadOnlySpan<byte> message)
    {
        StatementReader reader = new(message);
        reader.Tag(StatementTag.Directory);
        (Digest id, string organisation, ulong time) = (reader.Digest(), DirectoryCodec.ReadName(ref reader), reader.U64());
        List<DirectoryRecord> records = DirectoryCodec.ReadList(ref reader, RecordsMax, DirectoryCodec.ReadRecord);
        PurgeConsent? consent = message.Length - reader.Position > Signature.Length ? PurgeConsent.Read(ref reader) : null;
        _ = reader.Signature();
        return reader.IsComplete && id == cluster.Digest && time <= TimeMax
            ? new DirectoryChange(organisation, (long)time, records) { Consent = consent }
            : null;
    }

    /// <summary>Verifies a message that has been parsed.</summary>
    public static bool IsSigned(ReadOnlySpan<byte> message, PublicKey admin, ISignatureScheme scheme) =>
        scheme.Verify(admin, message[..^Signature.Length], new Signature(message[^Signature.Length..]));

    /// <summary>X1: tells whether a quorum of one committee in a chain has agreed that this admin makes these purges.</summary>
    public bool HasConsent(Committee chain, PublicKey admin, ISignatureScheme scheme)
    {
#if PLANTED
        if (Planted.Is("purge-without-consent"))
        {
            return true;
        }
#endif
        if (Consent is null || chain.At(Consent.Epoch) is not { } committee)
        {
            return false;
        }

        byte[] statement = PurgeConsent.Statement(committee, admin, Organisation, Records);
        return Consent.Signatures.DistinctBy(one => one.Witness).Count() >= committee.Size.Quorum
            && Consent.Signatures.All(one => PurgeConsent.IsGiven(committee, statement, one.Witness, one.Signature, scheme));
    }

    public byte[] Sign(ClusterId cluster, ISigner admin)
    {
        byte[] statement = DirectoryCodec.Build(writer =>
        {
            writer.Write(StatementTag.Directory);
            writer.Digest(cluster.Digest);
            writer.Name(Organisation);
            writer.Write(TimeMs);
            writer.List(Records, writer.Record);
            Consent?.Write(writer);
        });
        return [.. statement, .. DirectoryCodec.Build(writer => writer.Signature(admin.Sign(statement)))];
    }
}
