using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>
/// Recovers a publisher at start (P7). Compares the journal with what the witnesses report about the publisher's
/// earlier incarnations in the topic. <see cref="PublisherStart"/> decides by that whether the last one continues. This class
/// also knows which batch a new one links to, and which uncertified batches must still be finished.
/// </summary>
internal sealed class PublisherRecovery
{
    private readonly Topic _topic;
    private readonly ISigner _signer;
    private readonly ISignatureScheme _scheme;
    private readonly PublisherTimeouts _timeouts;
    private PublisherReplay? _journal; // null, too, when it is of no use
    private readonly IPublisherOutputs _outputs;
    private readonly FinishingStreams _finishing;
    private readonly RefusedBatches _refused;
    private Committee _committee;
    private Inquiry _inquiry;
    private RestoredStream? _restored;
    private ShownStream? _linkTarget;
    private readonly int[] _questions; // to each witness, on this call, that it did not answer yet
    private WitnessSet _connected;
    private ulong? _purgedUpTo;
    private ulong? _closedUpTo; // never below the purge
    private Incarnation _above; // the incarnation of a journal that was set aside, whose number must not come back

    public PublisherRecovery(
        Committee committee, Topic topic, ISigner signer, ISignatureScheme scheme, PublisherTimeouts timeouts,
        PublisherJournal? journal, AckVerifier acks, IPublisherOutputs outputs)
    {
        _committee = committee;
        _topic = topic;
        _signer = signer;
        _scheme = scheme;
        _timeouts = timeouts;
        _journal = journal?.Found;
        _refused = _journal?.Refused ?? new RefusedBatches();
        _outputs = outputs;
        _questions = new int[CommitteeSize.Max];
        _inquiry = new Inquiry(committee, timeouts);
        BatchVerifier batches = new(committee.Cluster, committee.Limits, scheme);
        _finishing = new FinishingStreams(committee, batches, outputs);
        if (journal?.Found.Incarnation is { } incarnation)
        {
            _restored = journal.Found.TryRestore(journal, HeaderOf(incarnation), batches, acks);
        }
    }

    /// <summary>What the journal held, until it is decided what becomes of it.</summary>
    public IEnumerable<VerifiedBatch> Held => _restored?.Uncovered ?? [];

    /// <summary>Whether the journal's last run ended with refused batches.</summary>
    public bool FollowsRefusal => _journal?.Incarnation is { } last && _refused.HasAnyOf(HeaderOf(last).Id);

    /// <summary>Witnesses that have answered.</summary>
    public int Answers => _inquiry.Answers;

    /// <summary>Enough have.</summary>
    public bool IsAnswered => _inquiry.IsAnswered;

    /// <summary>The older incarnations that are being finished.</summary>
    public IEnumerable<PublisherRole> Finishing => _finishing.Roles;

    /// <summary>What the witnesses have shown of the publisher's incarnations.</summary>
    public IReadOnlyCollection<ShownStream> Shown => _inquiry.Shown;

    /// <summary>The highest certified incarnation that was shown, or zero.</summary>
    public Incarnation HighestCertified => _inquiry.Certified?.Header.Incarnation ?? default;

    /// <inheritdoc cref="InquiryFrame.WantsOffer"/>
    public bool WantsOffer { get; set; }

    /// <summary>P9: the run's own last certified batch. A new incarnation follows it, even if other runs have higher streams.</summary>
    public (StreamHeader Header, VerifiedCertificate Certificate)? OwnTip { get; set; }

    /// <summary>Whether the topic has the state of a group or gateway, in which each record builds on the earlier ones.</summary>
    public bool IsStateTopic => BuiltInTopics.ConsumerOf(_topic.Name) is not null;

    public bool AwaitsStanding(WitnessIndex witness) => _questions[witness.Value] > 0;

    public StreamHeader HeaderOf(Incarnation incarnation) => new(_committee.Cluster, _signer.PublicKey, _topic, incarnation);

    public bool IsPurged(Incarnation incarnation) => incarnation.Counter <= _purgedUpTo;

    public bool IsClosed(Incarnation incarnation) => incarnation.Counter <= _closedUpTo;

    /// <summary>P9: tells whether this publisher has signed a release in the present epoch, of a stream that is not closed.</summary>
    public bool IsOwnAndOpen(Release release) =>
#if PLANTED
        Planted.Is("release-not-verified") ||
#endif
        (release.Epoch == _committee.Epoch && !IsClosed(release.Incarnation) && release.IsSigned(HeaderOf(release.Incarnation), _scheme));

    /// <summary>X5: a closed stream is not continued. A purged one is not finished or linked to either.</summary>
    public void OnClosed(ulong closed, ulong purged)
    {
        _closedUpTo = Math.Max(closed, _closedUpTo ?? 0);
        _purgedUpTo = purged > (_purgedUpTo ?? 0) ? purged : _purgedUpTo;
        _linkTarget = _linkTarget is { } target && IsPurged(target.Header.Incarnation) ? null : _linkTarget;
        _finishing.GiveUp(IsPurged);
    }

    public void OnConnected(WitnessIndex witness)
    {
        _connected = _connected.With(witness);
        if (_inquiry.OnConnected(witness))
        {
            Ask(witness);
        }

        SendTarget(witness);
        _finishing.OnConnected(witness);
    }

    public void OnDisconnected(WitnessIndex witness)
    {
        _connected = _connected.Without(witness);
        _questions[witness.Value] = 0;
        _inquiry.OnDisconnected(witness);
        _finishing.OnDisconnected(witness);
    }

    /// <summary>E9: the committee has changed, and all connections have ended.</summary>
    public void OnCommittee(Committee next)
    {
        if (next.EraStart > _committee.EraStart)
        {
            // B5: what the witnesses have shown or purged before may be lost.
            _inquiry = new Inquiry(next, _timeouts);
            _finishing.End();
            _linkTarget = null;
            _purgedUpTo = null;
            OwnTip = null;
        }

        (_committee, _connected) = (next, WitnessSet.Empty);
        Array.Clear(_questions);
        _inquiry.OnCommittee(next);
        _finishing.OnCommittee(next);
    }

    /// <summary>No older stream is being finished.</summary>
    public bool IsIdle => _finishing.IsEmpty;

    public void OnTick()
    {
        foreach (WitnessIndex witness in _inquiry.OnTick())
        {
            Ask(witness);
        }

        _finishing.OnTick();
    }

    /// <returns>False when nobody asked: what it shows costs more than to send it.</returns>
    public bool TryStanding(WitnessIndex witness, CheckedStanding standing)
    {
        if (!AwaitsStanding(witness))
        {
            return false;
        }

        _questions[witness.Value]--;
        _inquiry.OnStanding(witness, standing);
        foreach (VerifiedCertificate tip in standing.Certificates)
        {
            _finishing.On(tip.Batch.Stream, (role, effects) => role.OnTip(witness, tip, effects));
        }

        return true;
    }

    /// <summary>W11: originals that a refusal showed.</summary>
    /// <param name="by">By whom.</param>
    /// <param name="originals">Verified.</param>
    /// <param name="current">The stream that goes on, if one does: its originals are known.</param>
    public void OnShown(WitnessIndex by, IEnumerable<VerifiedStatement> originals, StreamId? current) => _inquiry.Add(
        originals.Where(shown => shown.Statement.Header.Publisher == _signer.PublicKey && shown.Statement.Header.Topic == _topic && shown.Reference.Stream != current), by);

    public void OnAcks(IReadOnlyList<VerifiedAck> acks) => _finishing.OnAcks(acks);

    public void OnBody(BodyFrame body) => _finishing.OnBody(body);

    /// <inheritdoc cref="FinishingStreams.On"/>
    public void On(StreamId stream, Action<PublisherRole, PublisherEffects> input) => _finishing.On(stream, input);

    /// <summary>Decides how the publisher starts. Call it once enough witnesses have answered.</summary>
    public StartReason Decide(long nowMs, bool hasClaimed = false)
    {
        _inquiry.CounterMax = _committee.CounterAt(nowMs) + Incarnation.AheadMax;
        return PublisherStart.Decide(_journal is not null, _journal?.Incarnation is { } last ? FactsOf(last) : null, hasClaimed);
    }

    /// <summary>Returns the sentences that explain a new stream. Call it before <see cref="TakeRepeated"/>.</summary>
    public string Describe(StartReason reason) => reason == StartReason.Restored
        ? DescribeRestore(HeaderOf(_journal!.Incarnation!.Value), _restored?.Covered)
        : PublisherStart.Describe(reason);

    /// <summary>Returns the journal's uncertified batches that the new stream must publish again. The caller owns them.</summary>
    /// <remarks>Those of a stream that the witnesses still take are finished there instead.</remarks>
    public IReadOnlyList<VerifiedBatch> TakeRepeated(StartReason reason)
    {
        IReadOnlyList<VerifiedBatch> uncovered = _restored?.Uncovered ?? [];
        if (PublisherStart.SetsJournalAside(reason))
        {
            _above = reason == StartReason.ClusterReset ? _journal!.Incarnation!.Value : default;
            _journal = null;
            _restored = null;
            return uncovered;
        }

        // P6, X5: a refusal or closing ends the stream, but the batches that were kept before it must stay in the journal.
        if ((FollowsRefusal || reason == StartReason.Closed) && _restored is { } restored)
        {
            _restored = restored with { Uncovered = [] };
            return uncovered;
        }

        return [];
    }

    /// <summary>B5: returns sentences that name the certified batches of a closed stream that the witnesses have not shown.</summary>
    public string DescribeRestore(StreamHeader closed, VerifiedCertificate? covered)
    {
#if PLANTED
        OwnTip = Planted.Is("restore-links-to-lost") && covered is not null ? (closed, covered) : null;
#endif
        Sequence kept = _inquiry.StreamOf(closed).Certificate?.Batch.Sequence.Following ?? Sequence.Zero;
        string restored = PublisherStart.Describe(StartReason.Restored);
        if (covered is null || covered.Batch.Sequence < kept || IsStateTopic)
        {
            return restored;
        }

        return $"{restored} The witnesses no longer show the certified batches {kept} to {covered.Batch.Sequence} of stream {closed.Id} "
            + $"in '{_topic}'{(kept.IsFirst ? ", and earlier streams may be lost too" : "")}. Publish those messages again if they are needed.";
    }

    /// <summary>The journal's stream, whose bodies are the caller's now.</summary>
    public (StreamHeader Header, RestoredStream Stream) Continue()
    {
        RestoredStream restored = _restored!;
        _restored = null;
        return (HeaderOf(_journal!.Incarnation!.Value), restored);
    }

    /// <summary>What a new incarnation is above, and follows: the highest certified batch that is known. All witnesses are given its certificate.</summary>
    public (Incarnation Above, Ancestor Link) Succeed()
    {
        if (_restored is { } restored)
        {
            ShownStream ours = _inquiry.StreamOf(HeaderOf(_journal!.Incarnation!.Value));
            _inquiry.Add(restored.Uncovered.Select(batch => batch.Statement));
            if (restored.Covered is { } covered)
            {
                ours.Add(covered);
            }
        }

        ShownStream? followed = _inquiry.Certified;
        if (OwnTip is var (header, tip) && !IsPurged(header.Incarnation))
        {
            followed = _inquiry.StreamOf(header);
            followed.Add(tip);
        }

        Ancestor link = default;
        if (followed is { Certificate: { } target } linked && !IsPurged(linked.Header.Incarnation))
        {
            link = Ancestor.Link(linked.Header.Incarnation, target.Batch.Sequence, target.Batch.Digest);
            _linkTarget = linked;
            foreach (WitnessIndex witness in _committee.Members.Where(_connected.Contains))
            {
                SendTarget(witness);
            }
        }

        Incarnation known = _journal?.Incarnation ?? _above;
        known = IsClosed(known) ? new Incarnation(_closedUpTo!.Value, 0) : known;
        return (_inquiry.Highest > known ? _inquiry.Highest : known, link);
    }

    /// <summary>What was shown and is not certified is sent again, beside the current stream; and so is the certificate that it links to.</summary>
    public void FinishShown(StreamId current)
    {
        Dictionary<Digest, VerifiedBatch> bodies = _restored?.Uncovered.ToDictionary(batch => batch.Digest) ?? [];
        _restored = null;
        foreach (ShownStream shown in _inquiry.Shown)
        {
            if (shown.Header.Id == current || _finishing.Has(shown.Header.Incarnation) || IsPurged(shown.Header.Incarnation))
            {
                continue;
            }

            List<VerifiedStatement> unfinished = _committee.HasClosed(shown.Header.Incarnation)
                ? []
                : [.. shown.Unfinished().TakeWhile(batch => !_refused.Contains(batch.Reference.Slot))];
            if (unfinished.Count > 0 || shown == _linkTarget)
            {
                List<VerifiedBatch> held = [];
                while (held.Count < unfinished.Count && bodies.Remove(unfinished[held.Count].Digest, out VerifiedBatch? batch))
                {
                    held.Add(batch);
                }

                PublisherRole role = new(_committee, shown.Header, _signer, _timeouts);
                role.Restore(shown.Certificate, held);
                foreach ((WitnessIndex witness, VerifiedCertificate tip) in shown.Tips())
                {
                    role.TryTip(witness, tip.Batch);
                }

                _finishing.Add(role, unfinished.Skip(held.Count));
            }
        }

        foreach (VerifiedBatch batch in bodies.Values)
        {
            batch.BodyOwner!.Dispose();
        }
    }

    /// <summary>P6: the current stream is given up: what it sent is finished, what lives is asked for again, and a new one follows its last covered batch.</summary>
    /// <param name="role">Of the stream; owns its batches' bodies.</param>
    /// <param name="covered">Its batch and all before it are covered; null when none is.</param>
    public void Leave(PublisherRole role, VerifiedCertificate? covered)
    {
        _inquiry.AskAgain();
        ShownStream left = _inquiry.StreamOf(role.Header);
        if (covered is not null)
        {
            left.Add(covered);
        }

        _finishing.Add(role, []);
    }

    /// <summary>Gives all bodies back.</summary>
    public void End()
    {
        foreach (VerifiedBatch batch in Held)
        {
            batch.BodyOwner!.Dispose();
        }

        _restored = null;
        _finishing.End();
    }

    private LastStream FactsOf(Incarnation last) => new()
    {
        IsPurged = IsPurged(last),
        IsClosed = IsClosed(last),
        IsClosedByRestore = _committee.HasClosed(last),
        IsReadable = _restored is not null,
        IsCertified = _restored?.Covered is not null,
        IsAbandoned = _journal!.IsAbandoned,
        IsUnknown = _inquiry.Highest < last,
        IsFarAhead = last.Counter > _inquiry.CounterMax,
        IsBehind = _inquiry.Highest > last || IsShownAhead(last),
    };

    private bool IsShownAhead(Incarnation last) => _restored is { } restored && _inquiry.Shown.Any(shown =>
        shown.Header.Incarnation == last && shown.IsAheadOf(restored.Covered?.Batch, [.. restored.Uncovered.Select(batch => batch.Statement)]));

    private void Ask(WitnessIndex witness)
    {
        _questions[witness.Value]++;
        _outputs.Send(witness, new InquiryFrame(_topic) { WantsOffer = WantsOffer });
    }

    /// <summary>W1: a batch with a link is acked only where the link's target is stored.</summary>
    private void SendTarget(WitnessIndex witness)
    {
        if (_linkTarget?.Certificate is { } target)
        {
            _outputs.Send(witness, new CertifiedFrame(target.Certificate.Bytes, []));
        }
    }
}
