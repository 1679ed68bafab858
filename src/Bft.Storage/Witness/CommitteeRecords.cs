using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Storage;

/// <summary>The heads of the records about changes of committee. A cluster that never votes writes none.</summary>
internal static class CommitteeRecords
{
    public static (WitnessRecordKind Kind, byte[] Head)? HeadOf(WitnessRecord record) => record switch
    {
        ChainRecord chain => (WitnessRecordKind.Chain, chain.Committee.Chain.ToArray()),
        VotesRecord votes => (WitnessRecordKind.Votes, votes.Votes.Encode()),
        TakenOverRecord takenOver => (WitnessRecordKind.TakenOver, CheckpointRecords.Number(takenOver.Epoch.Value)),
        KeptRecord kept => (WitnessRecordKind.Kept, BytesOf(kept.Batch)),
        BarredRecord barred => (WitnessRecordKind.Barred, WitnessRecords.Header(barred.Header)),
        _ => null,
    };

    /// <summary>Returns the record, or null if its head is malformed.</summary>
    public static WitnessRecord? Read(WitnessRecordKind kind, ReadOnlySpan<byte> head, Committee known, ISignatureScheme scheme)
    {
        StatementReader reader = new(head);
        return kind switch
        {
            WitnessRecordKind.Chain when known.TryFollow(head, scheme, out Committee? newest, out _) => new ChainRecord(newest),
            WitnessRecordKind.Votes when Votes.TryParseAll(head, out IReadOnlyList<Votes>? all) && all is [var votes] => new VotesRecord(votes),
            WitnessRecordKind.TakenOver when CheckpointRecords.TryNumber(head, out long epoch) && epoch <= known.Epoch.Value =>
                new TakenOverRecord(new Epoch((uint)epoch)),
            WitnessRecordKind.Kept when reader.BatchRef() is var batch && reader.IsComplete => new KeptRecord(batch),
            WitnessRecordKind.Barred when WitnessRecords.TryHeader(known.Cluster, head, out StreamHeader header) => new BarredRecord(header),
            _ => null,
        };
    }

    private static byte[] BytesOf(BatchRef batch)
    {
        byte[] bytes = new byte[(2 * Digest.Length) + 8];
        StatementWriter writer = new(bytes);
        writer.BatchRef(batch);
        return bytes;
    }
}
