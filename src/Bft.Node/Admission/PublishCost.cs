using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>What a frame of a publisher takes of what all publishers share: charged for every frame, also one that says nothing new or is refused.</summary>
/// <param name="Bytes">Of work, as bytes: what is sent, what it makes a witness verify, and what answers it. At least 1.</param>
/// <param name="Messages">A batch's as its statement says; 0 for a certificate, whose batch was counted.</param>
/// <param name="PerBatch">The part of the bytes that a batch, or its certificate, costs however little is in it; 0 for other frames. Whoever sends few batches is not charged for it.</param>
/// <param name="Answer">The part of the bytes that an answer may have. Rates are charged for what it has, once that is known: else publishers that start again after an outage would use up seconds of a rate with questions.</param>
internal readonly record struct PublishCost(long Bytes, long Messages, long PerBatch = 0, long Answer = 0)
{
    /// <summary>
    /// A signature, and the record or answer that follows, takes about 0.1 ms: as long as it takes to receive, hash, write and pass on so many bytes. If it were free, small batches would be the best way to take
    /// the processor from others.
    /// </summary>
    private const int SignatureBytes = 4 * 1024;

    private const int MessageBytes = 100; // being ahead means about the same in both units
    private const int ReadFactor = 8; // each batch of a question costs the read of its statement

    private const int InquiryBytes = 64 * 1024; // the answer

    private const int OfferBytes = OfferFields.ReleasesMax * ClaimFrame.ReleaseBytes;

    private const int OwnBodiesBytes = PublishValidator.OwnBodiesBytes; // the answer, or one batch

    /// <summary>About what the frame takes while it waits for admission. Its answer does not exist yet.</summary>
    public long MemoryBytes => Bytes - Answer;

    /// <summary>Whether the frame passes without waiting for the key's rates. It is charged all the same.</summary>
    public bool IsOnCredit { get; init; }

    /// <summary>Whether the frame belongs to a gateway's or a group's state, whose records show that their writer is alive.</summary>
    public bool IsState { get; init; }

    /// <summary>Whether the frame is a batch outside the directory.</summary>
    public bool IsOrdinaryBatch { get; init; }

    public static PublishCost Of(IPublishRequest frame, Committee committee) => frame switch
    {
        BatchFrame { HandOver: { } handOver } both => Of(both with { HandOver = null }, committee).Plus(Of(handOver, committee)),
        BatchFrame { Batch: var batch } => new PublishCost(
            SignatureBytes + batch.Body.Length + batch.Statement.Length,
            BatchStatement.TryParse(committee.Cluster, batch.Statement.Span, out BatchStatement? statement, out _)
                ? Math.Clamp(statement.Body.MessageCount, 1, Math.Clamp(batch.Body.Length, 1, committee.Limits.MessageCountMax)) // so many it can hold at most, whatever it says
                : 1,
            SignatureBytes + batch.Statement.Length)
        {
            IsOrdinaryBatch = statement?.Header.Topic != ClusterDirectory.Topic,
            IsState = statement is not null && BuiltInTopics.IsState(statement.Header.Topic.Name),
        },
        CertifiedFrame { Statements.Count: 0 } handedOver => new PublishCost(SignatureBytes + FrameBytes.Of(handedOver), 0, SignatureBytes + FrameBytes.Of(handedOver)),
        CertifiedFrame certified => new PublishCost(FrameBytes.Of(certified) + (SignatureBytes * (certified.Statements.Count + 1L)), 1),
        InquiryFrame => new PublishCost(InquiryBytes, 1, Answer: InquiryBytes - FrameBytes.Overhead),
        ClaimFrame => new PublishCost(SignatureBytes + OfferBytes, 0, Answer: OfferBytes),
        PurgeFrame purge => new PublishCost(FrameBytes.Overhead + (2 * purge.Bytes), 0),
        FetchFrame => new PublishCost(OwnBodiesBytes, 1, Answer: OwnBodiesBytes - FrameBytes.Overhead),
        CommitteeFrame question => new PublishCost(FrameBytes.Overhead + (ReadFactor * question.Message.Length) + question.Extension.Length, 0),
        _ => new PublishCost(FrameBytes.Overhead, 1),
    };

    /// <summary>What counts between publishers.</summary>
    /// <param name="unit">As cluster.yaml says.</param>
    /// <param name="isSeldom">The publisher sends few batches.</param>
    public long By(ShareBy unit, bool isSeldom) => unit == ShareBy.Messages ? Math.Max(1, Messages) * MessageBytes : Math.Max(1, Bytes - (isSeldom ? PerBatch : 0));

    private PublishCost Plus(PublishCost handOver) =>
        this with { Bytes = Bytes + handOver.Bytes, PerBatch = PerBatch + handOver.PerBatch };
}
