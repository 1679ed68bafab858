using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>
/// Validates a publisher's frames before they go to the core. The cheapest checks come first: the format, the topic
/// policy, the signature, and then the body's hash.
/// </summary>
/// <param name="cluster">Its policies.</param>
/// <param name="store">Says what is known already.</param>
/// <param name="batches">Of this cluster.</param>
/// <param name="scheme">Checks certificates.</param>
/// <param name="client">Who opened the call.</param>
/// <param name="writeBacks">Who handed what over.</param>
/// <param name="reply">Sends an answer on this call, later; with what it counts for. Unit: bytes.</param>
internal sealed class PublishValidator(
    ClusterFile cluster, BatchStore store, BatchVerifier batches, ISignatureScheme scheme, PublicKey client, PendingWriteBacks writeBacks, Action<IPublishReply, int> reply)
{
    /// <summary>Most bytes of a publisher's own bodies in one answer, or one batch.</summary>
    public const int OwnBodiesBytes = 512 * 1024;

    private readonly Dictionary<Slot, VerifiedStatement> _covered = []; // bound: the statements of one frame
    private readonly RangeVerifier _ranges = new(new AckVerifier(cluster.Committee, scheme, NodeLimits.Default.RememberedRootsPerCallMax), batches);
    private BatchUse _coveredUse;
    private StreamHeader? _stream; // of the last batch

    public AckFilter AckFilter { get; } = new();

    /// <summary>The call's place among the witness's other calls.</summary>
    public StreamUsers.Call Call { get => field ??= new(new StreamUsers(), client); init; }

    /// <summary>D6: returns the present settings, because the directory changes while the call is open.</summary>
    public Func<ClusterFile>? Present { get; init; }

    public DirectoryKeeper? Directory { get; init; }

    public DiskQuotas? Quotas { get; init; }

    public IndexShares? Index { get; init; }

    public DiskSpace? Space { get; init; }

#if PLANTED
    private ClusterFile? _beforeRemoval;
#endif

    private ClusterFile Rules =>
#if PLANTED
        Planted.Is("removed-client-acked") && Present?.Invoke() is { } now
            ? _beforeRemoval = now.ClientOf(client) is null ? _beforeRemoval ?? cluster : now :
#endif
        Present?.Invoke() ?? cluster;

    public ValidatedFrame Take(IPublishRequest frame) => frame switch
    {
        BatchFrame batch => OnBatch(batch.Batch),
        CertifiedFrame certified => OnCertified(certified),
        InquiryFrame inquiry => ValidatedFrame.Of(new InquiryInput(inquiry.Topic, client, reply)
        {
            OfferTo = inquiry.WantsOffer ? Call : null,
            MayPublish = Rules.MayPublish(inquiry.Topic, client),
            ClosedUpTo = Rules.Directory.ClosedUpTo(inquiry.Topic),
        }),
        PurgeFrame question when Rules.MayRead(question.Topic, client) =>
            ValidatedFrame.Of(new UnknownStreamsInput(question, reply)),
        ClaimFrame claim => Release.Parse(claim.Release.Span) is { } release
            ? ValidatedFrame.Of(new ClaimInput(claim, release, Call, Rules, reply))
            : ValidatedFrame.Faulty("The release is malformed."),
        FetchFrame fetch => ValidatedFrame.Of(new OwnBodiesInput(fetch, client, OwnBodiesBytes, reply)),
        CommitteeFrame message => OnQuestion(message),
        MalformedFrame malformed => ValidatedFrame.Faulty(malformed.Sentence),
        _ => default,
    };

    /// <summary>The call is over.</summary>
    public void OnClosed()
    {
        writeBacks.Leave(reply);
        Call.Close();
    }

    private ValidatedFrame OnBatch(SignedBatch signed)
    {
        if (!BatchStatement.TryParse(cluster.Committee.Cluster, signed.Statement.Span, out BatchStatement? statement, out RejectReason reason))
        {
            return ValidatedFrame.Faulty(
                $"The batch statement is invalid: {RejectSentence.Of(reason)}. See 'Batch statement' in docs/design/wire.md.");
        }

        if (_covered.Remove(statement.Reference.Slot, out VerifiedStatement? covered) && covered.Digest == statement.Reference.Digest)
        {
            // R5, W5: a certificate beats policy, and the caller showed it.
            return batches.TryVerifyBody(covered, signed.Body, signed.BodyOwner, out VerifiedBatch? whole, out reason)
                ? ValidatedFrame.Of(new BatchInput(whole) { Use = _coveredUse })
                : ValidatedFrame.Faulty(
                    $"The body of a certified batch fails verification: {RejectSentence.Of(reason)}.");
        }

        if (WhyRefused(statement) is { } refusal)
        {
            return Refuse(signed, refusal);
        }

        Call.OnBatch(_stream = statement.Header);
        AckFilter.Add(statement.Reference.Slot);
        if (store.TryFind(statement.Header.Id, out StreamLog? log) && log.Tip is { } stored && !AckFilter.HearsTip(stored.Slot) && log.TryReadTip(out VerifiedCertificate? tip))
        {
            // Peers were far quicker than this call. Untold, its publisher would go on to send all that lies between.
            AckFilter.Add(stored.Slot);
            reply(new TipFrame(tip.Certificate.Bytes), FrameBytes.Overhead + tip.Certificate.Bytes.Length);
        }

        Topic topic = statement.Header.Topic;
        if (Rules.Directory.IsClosed(statement.Header) && !store.IsStored(statement.Reference.Slot)
            && StoredFrames.Purge(store, topic, Rules.Directory.ClosedUpTo(topic)) is { } closing)
        {
            // X5: the counter comes first, so that the publisher's new incarnation is above it.
            reply(closing, closing.Bytes);
            return Refuse(signed, new Refusal(
                statement.Reference.Slot, RefusalReason.Retired, Text: "the topic's owner has closed this stream; start a new one"));
        }

        if (WhyNoRoom(statement.Header) is { } why && !store.IsStored(statement.Reference.Slot))
        {
            return Refuse(signed, new Refusal(statement.Reference.Slot, RefusalReason.NoRoom, Text: why));
        }

        return batches.TryVerify(signed, out VerifiedBatch? batch, out reason)
            ? OnVerified(signed, batch)
            : Refuse(
                signed,
                new Refusal(statement.Reference.Slot, ReasonOf(reason),
                    Text: $"the batch fails verification: {RejectSentence.Of(reason)}"),
                reason == RejectReason.BadSignature ? "sent batches with invalid signatures" : null);
    }

    private string? WhyNoRoom(StreamHeader stream) => Space?.Admits(stream) == false
        ? "the disk is full; `bft status` names the largest topics"
        : Quotas?.WhyNoRoom(stream);

    private ValidatedFrame OnVerified(SignedBatch signed, VerifiedBatch batch) =>
        batch.Statement.Statement.Header.Topic == ClusterDirectory.Topic && Directory?.Checks.WhyRefused(batch) is { } refusal
            ? Refuse(signed, refusal)
            : ValidatedFrame.Of(new BatchInput(batch));

    /// <summary>E9: a receiver asks which batches of earlier epochs this witness stores.</summary>
    private ValidatedFrame OnQuestion(CommitteeFrame frame)
    {
        if (!CommitteeMessage.TryParse(cluster.Committee.Cluster, frame.Message.Span, out CommitteeMessage? message) || message is not BatchQuestion question)
        {
            return ValidatedFrame.Faulty("The committee message is malformed, or does not belong on a publish call.");
        }

        CommitteeFrame answer =
            CommitteeFrame.From(StoredBatches.Answer(store, question, new TopicVisibility(Rules, client).MaySee));
        return ValidatedFrame.Answer(answer, FrameBytes.Of(answer));
    }

    private Refusal? WhyRefused(BatchStatement statement)
    {
        StreamHeader header = statement.Header;
        Slot slot = statement.Reference.Slot;
        if (!Rules.HasPolicyFor(header.Topic))
        {
            return new Refusal(slot, RefusalReason.UnknownTopic,
                Text: $"no policy in cluster.yaml covers the topic '{header.Topic}'; add one under topics, or publish to another topic");
        }

        if (header.Publisher != client)
        {
            return new Refusal(slot, RefusalReason.NotAllowed, Text: "the batch's publisher is not the key that authenticated this call");
        }

        if (!Rules.MayPublish(header.Topic, header.Publisher))
        {
            return new Refusal(slot, RefusalReason.NotAllowed,
                Text: $"the policy of the topic '{header.Topic}' does not allow {Rules.ClientOf(client)?.Name ?? "this key"} to publish");
        }

        if ((Index?.WhyRefused(header, slot) ?? Quotas?.WhyRefused(header, slot)) is { } limit)
        {
            return new Refusal(slot, RefusalReason.OverLimit, Text: limit.Describe()!) { Limit = limit };
        }

        return null;
    }

    /// <summary>P5: a hand-over; or a link's target.</summary>
    private ValidatedFrame OnCertified(CertifiedFrame frame)
    {
        if (!QuorumCertificate.TryParse(frame.Certificate.Span, out QuorumCertificate? parsed))
        {
            return ValidatedFrame.Faulty("The certificate is malformed.");
        }

        // X5: a publisher whose last batches were purged would otherwise hand their certificates over for ever.
        if (_stream?.Id == parsed.Batch.Stream && StoredFrames.Purge(store, _stream.Topic) is { } purge
            && _stream.Incarnation.Counter <= purge.Counter)
        {
            return ValidatedFrame.Answer(purge, purge.Bytes);
        }

        // R5, W5: at or below the tip it says nothing new, and signatures cost; unless it names another batch (C2).
        // P5: its own publisher hands it over because it missed the tip, which is told only once.
        bool isOwn = store.TryFind(parsed.Batch.Stream, out StreamLog? log) && log.Header.Publisher == client;
        if (isOwn)
        {
            AckFilter.Add(parsed.Batch.Slot);
        }

        if (store.IsStored(parsed.Batch.Slot))
        {
            return StoredForks.Find(store, _ranges, parsed, out RejectReason doubt) is { } fork ? ValidatedFrame.Of(fork)
                : doubt != RejectReason.None ? ValidatedFrame.Faulty(
                    $"The certificate fails verification: {RejectSentence.Of(doubt)}.")
                : log is null || !log.TryReadTip(out VerifiedCertificate? tip) ? default
                : new TopicVisibility(Rules, client).MaySee(log.Header) ? TipAnswer(tip.Certificate.Bytes)
                : Echo(frame.Certificate);
        }

        if (isOwn && store.IsCertified(parsed.Batch))
        {
            // Its record is on its way already: the peers' acks were quicker.
            return default;
        }

        if (!isOwn && !writeBacks.TryEnter(parsed.Batch, client, reply))
        {
            return default;
        }

        if (!_ranges.TryVerify(frame, out VerifiedCertificate? certificate, out VerifiedStatement[] statements, out RejectReason reason))
        {
            // S1: a receiver looks at no signature but the certificate's, and passes on what it was given. The certificate counts (W5), and others have the originals.
            return certificate is not null && reason == RejectReason.BadSignature ? ValidatedFrame.Of(new CertificateInput(certificate, []))
                : ValidatedFrame.Faulty(
                    $"The certificate or its statements fail verification: {RejectSentence.Of(reason)}.");
        }

        _coveredUse = certificate.Epoch == cluster.Committee.Epoch ? BatchUse.Any : BatchUse.IfCovered;
        _covered.Clear();
        foreach (VerifiedStatement statement in isOwn ? [] : statements)
        {
            _covered.Add(statement.Reference.Slot, statement);
        }

        return ValidatedFrame.Of(new CertificateInput(certificate, statements));
    }

    /// <summary>
    /// R5: a key that may not read the topic gets its own certificate back, and does not learn how far the stream is.
    /// It is verified first, because a witness never sends a forgery as its tip.
    /// </summary>
    private ValidatedFrame Echo(ReadOnlyMemory<byte> certificate) =>
        _ranges.TryVerify(new CertifiedFrame(certificate, []), out _, out _, out RejectReason reason)
            ? TipAnswer(certificate.ToArray())
            : ValidatedFrame.Faulty($"The certificate fails verification: {RejectSentence.Of(reason)}.");

    private static ValidatedFrame TipAnswer(ReadOnlyMemory<byte> certificate) =>
        ValidatedFrame.Answer(new TipFrame(certificate), FrameBytes.Overhead + certificate.Length);

    private static ValidatedFrame Refuse(SignedBatch signed, Refusal refusal, string? offence = null)
    {
        signed.BodyOwner?.Dispose();
        return ValidatedFrame.Answer(RefusalFrame.From(refusal), FrameBytes.Of(refusal), offence: offence);
    }

    private static RefusalReason ReasonOf(RejectReason reason) => reason switch
    {
        RejectReason.BadSignature or RejectReason.BadKey => RefusalReason.BadSignature,
        RejectReason.OverLimit => RefusalReason.OverLimit,
        RejectReason.OtherCluster or RejectReason.OtherEpoch => RefusalReason.OtherCluster,
        _ => RefusalReason.Malformed,
    };
}
