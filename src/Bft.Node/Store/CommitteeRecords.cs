using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>The heads of the records about changes of committee, and of the marks that earlier releases left.</summary>
internal static class CommitteeRecords
{
    public static (WitnessRecordKind Kind, byte[] Head)? HeadOf(WitnessRecord record) => record switch
    {
        ChainRecord chain => (WitnessRecordKind.Chain, chain.Committee.Chain.ToArray()),
        VotesRecord votes => (WitnessRecordKind.Votes, votes.Votes.Encode()),
        BallotRecord ballot => (WitnessRecordKind.Ballot, BytesOf(ballot)),
        TakenOverRecord takenOver => (WitnessRecordKind.TakenOver, CheckpointRecords.Number(takenOver.Epoch.Value)),
        KeptRecord kept => (WitnessRecordKind.Kept, BytesOf(kept.Batch)),
        BarredRecord barred => (WitnessRecordKind.Barred, WitnessRecords.Header(barred.Header)),
        ReservedRecord reserved => (WitnessRecordKind.Reserved, WitnessRecords.BatchHead(reserved.Original, ackBase: null)),
        SetAsideRecord setAside => (WitnessRecordKind.SetAside, BytesOf(setAside.Tip)),
        ForgottenMarkRecord mark => (WitnessRecordKind.ForgottenMark, WitnessRecords.Header(mark.Header)),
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
            WitnessRecordKind.Ballot when ReadBallot(ref reader) is var ballot && reader.IsComplete => ballot,
            WitnessRecordKind.TakenOver when CheckpointRecords.TryNumber(head, out long epoch) && epoch <= known.Epoch.Value =>
                new TakenOverRecord(new Epoch((uint)epoch)),
            WitnessRecordKind.Kept when reader.BatchRef() is var batch && reader.IsComplete => new KeptRecord(batch),
            WitnessRecordKind.Barred when WitnessRecords.TryHeader(known.Cluster, head, out StreamHeader header) => new BarredRecord(header),
            WitnessRecordKind.Reserved when WitnessRecords.TryBatch(known.Cluster, head, out VerifiedStatement original, out _) => new ReservedRecord(original),
            WitnessRecordKind.SetAside when reader.BatchRef() is var tip && reader.IsComplete => new SetAsideRecord(tip),
            WitnessRecordKind.ForgottenMark when WitnessRecords.TryHeader(known.Cluster, head, out StreamHeader header) => new ForgottenMarkRecord(header),
            _ => null,
        };
    }

    private static BallotRecord ReadBallot(ref StatementReader reader)
    {
        (uint ended, uint approved, ApprovalTerms terms) = (reader.U32(), reader.U32(), ApprovalTerms.Read(ref reader));
        return new BallotRecord(ended, approved, approved == 0 ? null : terms, new WitnessSet(reader.U64()));
    }

    private static byte[] BytesOf(BallotRecord ballot)
    {
        byte[] bytes = new byte[4 + 4 + ApprovalTerms.Length + 8];
        StatementWriter writer = new(bytes);
        writer.U32(ballot.EndedAttempt);
        writer.U32(ballot.ApprovedAttempt);
        (ballot.Terms ?? new ApprovalTerms(0)).Write(ref writer);
        writer.U64(ballot.Followers.Bits);
        return bytes;
    }

    private static byte[] BytesOf(BatchRef batch)
    {
        byte[] bytes = new byte[(2 * Digest.Length) + 8];
        StatementWriter writer = new(bytes);
        writer.BatchRef(batch);
        return bytes;
    }
}
